"""Shorten retention times, so that a run reaches its steady state within its first fifth."""
import re
from dataclasses import dataclass
from pathlib import Path

import pyarrow
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource
from deltalake import DeltaTable

from Benchmarks.ageing.deployment import TIMEOUT_SECONDS
from Benchmarks.ageing.jobs import topic_kind

UNLIMITED = 2**63 - 1


@dataclass(frozen=True)
class Retention:
    """The longest times of a run, in milliseconds."""

    keep: int
    roll: int
    check: int

    @staticmethod
    def of_run(seconds: int) -> "Retention":
        keep = max(seconds // 20, 6) * 1000
        return Retention(keep=keep, roll=keep // 3, check=min(keep // 15, 15_000))

    @property
    def keep_data(self) -> int:
        """The input must outlast the sinks' commit intervals and a restart, which do not shrink with the run."""
        return max(self.keep, TIMEOUT_SECONDS * 1000)

    def node_settings(self) -> list[str]:
        return [
            f"log.retention.ms={self.keep_data}",
            f"log.roll.ms={self.roll}",
            f"log.cleaner.delete.retention.ms={self.keep}",
            f"log.cleaner.backoff.ms={self.check}",
            f"log.retention.check.interval.ms={self.check}",
            f"log.segment.delete.delay.ms={self.check}",
            f"metadata.log.max.snapshot.interval.ms={self.roll}",
        ]

    def limit(self, topic: str, setting: str) -> int | None:
        """Return the longest time for a topic's setting, or None if the setting does not delay removal."""
        if setting == "retention.ms" and topic_kind(topic) in ("input", "outputs"):
            return self.keep_data

        limits = {r"retention|max\.compaction\.lag": self.keep, "segment": self.roll, "lag|delay|jitter": self.check}
        return next((limit for words, limit in limits.items() if re.search(rf"\b({words})\.ms$", setting)), None)

    def shorten_topics(self, admin: AdminClient) -> None:
        """Lower the finite times of all topics. A negative time is unlimited, and stays so."""
        topics = [ConfigResource("topic", topic) for topic in admin.list_topics(timeout=TIMEOUT_SECONDS).topics]

        for topic, described in admin.describe_configs(topics).items():
            changes = []
            for setting, entry in described.result(TIMEOUT_SECONDS).items():
                limit = self.limit(topic.name, setting)
                if limit and entry.value and limit < int(entry.value) < UNLIMITED:
                    changes.append(ConfigEntry(setting, str(limit), incremental_operation=AlterConfigOpType.SET))

            if changes:
                changed = ConfigResource("topic", topic.name, incremental_configs=changes)
                admin.incremental_alter_configs([changed])[changed].result(TIMEOUT_SECONDS)

    def iceberg_options(self) -> list[str]:
        return [f"history.expire.max-snapshot-age-ms={self.keep}"]

    def create_delta_table(self, directory: Path) -> None:
        interval = f"interval {self.keep // 1000} seconds"
        properties = {"delta.logRetentionDuration": interval, "delta.deletedFileRetentionDuration": interval}
        schema = pyarrow.schema({"id": pyarrow.int64(), "key": pyarrow.string(), "ms": pyarrow.int64()})
        DeltaTable.create(directory, schema, configuration=properties)

        # The job may run as another user.
        directory.chmod(0o777)
        (directory / "_delta_log").chmod(0o777)
