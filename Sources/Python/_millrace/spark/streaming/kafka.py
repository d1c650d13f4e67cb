"""`pyspark.streaming.kafka` of Spark 2.4, which later versions lack."""
from __future__ import annotations

import dataclasses
import json
from collections.abc import Callable, Iterable, Iterator
from itertools import chain
from typing import Any

from pyspark.streaming.dstream import DStream

from _millrace.functions.values import BadValue
from _millrace.spark.rdd.api import RDD
from _millrace.spark.rdd.datasets import Dataset, Mapped, Union
from _millrace.spark.rdd.engine import Command
from _millrace.spark.streaming.sources import KAFKA_COLUMNS, Receiver, Source, read_records

__all__ = ["Broker", "KafkaMessageAndMetadata", "KafkaUtils", "OffsetRange", "TopicAndPartition", "utf8_decoder"]

Decoder = Callable[[Any], Any]
STARTS = {"smallest": "earliest", "earliest": "earliest", "largest": "latest", "latest": "latest"}
RATE_SETTING = "spark.streaming.kafka.maxRatePerPartition"
KafkaDStream = DStream


def utf8_decoder(s: bytes | None) -> str | None:
    return None if s is None else s.decode()


@dataclasses.dataclass(unsafe_hash=True, repr=False)
class OffsetRange:
    topic: str
    partition: int
    fromOffset: int
    untilOffset: int

    def __repr__(self) -> str:
        return f"OffsetRange(topic: {self.topic}, partition: {self.partition}, range: [{self.fromOffset} -> {self.untilOffset}]"


class TopicAndPartition:
    def __init__(self, topic: str, partition: int) -> None:
        self._topic, self._partition = topic, partition

    def __eq__(self, other: object) -> bool:
        return isinstance(other, TopicAndPartition) and vars(self) == vars(other)

    def __hash__(self) -> int:
        return hash((self._topic, self._partition))


class Broker:
    def __init__(self, host: str, port: int) -> None:
        self._host, self._port = host, port


class KafkaMessageAndMetadata:
    """What a messageHandler gets."""

    def __init__(self, topic: str, partition: int, offset: int, key: bytes | None, message: bytes | None,
                 decoders: tuple[Decoder, Decoder] = (utf8_decoder, utf8_decoder)) -> None:
        self.topic, self.partition, self.offset = topic, partition, offset
        self._rawKey, self._rawMessage, self._decoders = key, message, decoders

    key = property(lambda self: self._decoders[0](self._rawKey))
    message = property(lambda self: self._decoders[1](self._rawMessage))

    def __repr__(self) -> str:
        return f"KafkaMessageAndMetadata(topic: {self.topic}, partition: {self.partition}, offset: {self.offset})"


def read_pairs(index: int, blocks: Iterable[bytes], decoders: tuple[Decoder, Decoder]) -> Iterator[tuple[Any, Any]]:
    def decode(block: bytes) -> Iterator[tuple[Any, Any]]:
        try:
            columns = read_records(block, *("strict" if decoder is utf8_decoder else None for decoder in decoders))[1:]
        except UnicodeDecodeError as error:
            raise BadValue(f"UnicodeDecodeError: a Kafka record is not UTF-8 ({error}); pass a keyDecoder or valueDecoder, such "
                           "as lambda data: data") from None
        keys, values = (column if decoder is utf8_decoder else (decoder(each) for each in column)
                        for decoder, column in zip(decoders, columns))  # noqa: B905 (strict= requires Python 3.10)
        return zip(keys, values)  # noqa: B905

    return chain.from_iterable(map(decode, blocks))


def read_messages(index: int, blocks: Iterable[bytes], decoders: tuple[Decoder, Decoder], handler: Decoder,
                  ranges: list[OffsetRange]) -> Iterator[Any]:
    topic, partition = ranges[index].topic, ranges[index].partition
    for block in blocks:
        for offset, key, value in zip(*read_records(block, None, None)):  # noqa: B905 (strict= requires Python 3.10)
            yield handler(KafkaMessageAndMetadata(topic, partition, offset, key, value, decoders))


class KafkaRDD(RDD):
    """It has one partition for each range."""

    def __init__(self, context: Any, blocks: Dataset, ranges: list[OffsetRange], decoders: tuple[Decoder, Decoder],
                 handler: Decoder | None) -> None:
        step = (read_messages, decoders, handler, ranges) if handler else (read_pairs, decoders)
        super().__init__(context, Mapped(blocks, Command(blocks.engine, [step])))
        self._ranges = ranges

    def offsetRanges(self) -> list[OffsetRange]:
        return list(self._ranges)


def connection_options(parameters: dict[str, Any]) -> dict[str, str]:
    """The address, TLS and SASL settings. Those that tune Spark's consumer have no meaning here."""
    if not isinstance(parameters, dict):
        raise TypeError(f"kafkaParams must be a dict, not {type(parameters).__name__}")
    options = {f"kafka.{key}": str(value) for key, value in parameters.items()
               if key.startswith(("ssl.", "sasl.", "security.", "enable.ssl.", "isolation.level"))}
    if "failOnDataLoss" in parameters:
        options["failOnDataLoss"] = str(parameters["failOnDataLoss"])
    if servers := parameters.get("metadata.broker.list") or parameters.get("bootstrap.servers"):
        options["kafka.bootstrap.servers"] = servers if isinstance(servers, str) else ",".join(servers)
    return options


def starting_position(parameters: dict[str, Any]) -> str:
    if (reset := str(parameters.get("auto.offset.reset", "largest")).lower()) not in STARTS:
        raise ValueError(f"auto.offset.reset must be smallest or largest, not {reset!r}")
    return STARTS[reset]


def by_topic(offsets: Iterable[tuple[str, int, int]]) -> dict[str, dict[int, int]]:
    result: dict[str, dict[int, int]] = {}
    for topic, partition, offset in offsets:
        result.setdefault(topic, {})[int(partition)] = int(offset)
    return result


def assignment(starts: dict[str, dict[int, int]]) -> dict[str, str]:
    return {"assign": json.dumps({topic: list(own) for topic, own in starts.items()}), "startingOffsets": json.dumps(starts)}


class KafkaSource(Source):
    def __init__(self, graph: Any, options: dict[str, str], decoders: tuple[Decoder, Decoder], handler: Decoder | None) -> None:
        super().__init__(graph, lambda reader: reader.format("kafka").options(**options))
        self.decoders, self.handler, self.has_own_offsets = decoders, handler, "assign" in options
        self.keeps_position = self.has_own_offsets or "millrace.group" in options
        rate = graph.context._session.conf.get(RATE_SETTING, None)
        if "millrace.group" in options:
            rate = graph.context._session.conf.get("spark.streaming.receiver.maxRate", rate)
        if float(rate or 0) > 0:
            options["millrace.partitionMaximum"] = str(max(int(float(rate) * graph.interval / 1000), 1))

    def frame(self, session: Any, number: int) -> Any:
        return self.load(session.readStream).option("millrace.source", number).load().selectExpr(
            f"{number} AS source", *KAFKA_COLUMNS)

    def decode(self, blocks: Dataset) -> RDD:
        ranges = [OffsetRange(own["topic"], own["partition"], own["start"], own["end"]) for own in self.partitions.values()]
        return KafkaRDD(self.graph.context, blocks, ranges, self.decoders, self.handler)


class KafkaUtils:
    @staticmethod
    def createStream(ssc: Any, zkQuorum: str, groupId: str, topics: dict[str, int], kafkaParams: dict[str, Any] | None = None,
                     storageLevel: Any = None, keyDecoder: Decoder = utf8_decoder, valueDecoder: Decoder = utf8_decoder) -> Any:
        """Continue from the group's offsets. There is no ZooKeeper, so `zkQuorum` is ignored."""
        if not isinstance(topics, dict):
            raise TypeError(f"topics must be a dict, such as {{'events': 1}}, not {type(topics).__name__}")
        options = {**connection_options(kafkaParams or {}), "subscribe": ",".join(topics), "millrace.group": groupId,
                   "startingOffsets": starting_position(kafkaParams or {})}
        receiver = Receiver(ssc._graph, ("kafka", options.get("kafka.bootstrap.servers", ""), groupId, *sorted(topics)),
                            lambda: KafkaSource(ssc._graph, options, (keyDecoder, valueDecoder), None))
        return DStream(receiver, ssc, None)

    @staticmethod
    def createDirectStream(ssc: Any, topics: list[str], kafkaParams: dict[str, Any],
                           fromOffsets: dict[TopicAndPartition, int] | None = None, keyDecoder: Decoder = utf8_decoder,
                           valueDecoder: Decoder = utf8_decoder, messageHandler: Decoder | None = None) -> Any:
        if not isinstance(topics, (list, tuple, set)):
            raise TypeError(f"topics must be a list, such as ['events'], not {type(topics).__name__}")
        options = connection_options(kafkaParams)
        starts = by_topic((key._topic, key._partition, offset) for key, offset in (fromOffsets or {}).items())
        if not starts:
            options.update(subscribe=",".join(sorted(topics)), startingOffsets=starting_position(kafkaParams))
        elif starts.keys() != set(topics):
            raise ValueError(f"fromOffsets has the topics {sorted(starts)}, but the stream has {sorted(topics)}; pass the same")
        else:
            options.update(assignment(starts))
        return DStream(KafkaSource(ssc._graph, options, (keyDecoder, valueDecoder), messageHandler), ssc, None)

    @staticmethod
    def createRDD(sc: Any, kafkaParams: dict[str, Any], offsetRanges: list[OffsetRange], leaders: Any = None,
                  keyDecoder: Decoder = utf8_decoder, valueDecoder: Decoder = utf8_decoder,
                  messageHandler: Decoder | None = None) -> KafkaRDD:
        from _millrace.spark.rdd.frames import FrameBlocks

        def read(own: OffsetRange) -> Dataset:
            start, end = (by_topic([(own.topic, own.partition, offset)]) for offset in (own.fromOffset, own.untilOffset))
            reader = sc._session.read.format("kafka").options(**connection_options(kafkaParams), **assignment(start))
            return FrameBlocks(sc, reader.option("endingOffsets", json.dumps(end)).load().select(*KAFKA_COLUMNS[2:]), 1)

        ranges = list(offsetRanges)
        return KafkaRDD(sc, Union(sc._engine, map(read, ranges)), ranges, (keyDecoder, valueDecoder), messageHandler)
