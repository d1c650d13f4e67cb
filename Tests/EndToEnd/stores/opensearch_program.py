"""Reads and writes the OpenSearch server at the URL in the argument."""
import datetime
import json
import sys

from pyspark.sql import functions as F

from _millrace.stores.base import Step
from stores.server_checks import HOSTILE, ORDERS, fails, load, order_stream, orders, save, spark, sql_writer, table
from stores.store_servers import OpenSearch

server = OpenSearch.at(sys.argv[1])
BY_ID = {"es.mapping.id": "id"}


def stored(index):
    return sorted(server.rows(index), key=lambda row: row["_id"])


def create(index, **fields):
    server.request("PUT", f"/{index}", {"mappings": {"properties": fields}})


def values():
    create("orders", at={"type": "date"})
    host, port = server.url.removeprefix("http://").split(":")
    spark.conf.set("spark.es.port", port)
    orders().write.format("org.elasticsearch.spark.sql").options(**{"es.nodes": host}, **BY_ID).save("orders/doc")
    spark.conf.unset("spark.es.port")
    assert stored("orders")[:2] == [{"_id": "0", "id": 0}, {**ORDERS[1], "_id": "1", "price": 0.501, "at": 1774742460001}]
    options = {**server.options("orders"), "opensearch.scroll.size": 7}
    assert table(load(options, schema=orders().schema)) == ORDERS
    with fails("tags", "es.read.field.as.array.include"):
        load(options).collect()
    frame = load(options, **{"es.read.field.as.array.include": "tags", "es.read.metadata": True, "es.query": "?q=id:>17"})
    assert frame.schema.simpleString() == ("struct<at:timestamp,id:bigint,note:string,place:struct<city:string,zip:bigint>,"
                                           "price:float,tags:array<string>,_metadata:map<string,string>>"), frame.schema
    assert [(row["_metadata"]["_id"], row["at"]) for row in table(frame)] == [(str(row["id"]), row["at"]) for row in ORDERS[18:]]
    assert load(options, query='{"query": {"range": {"id": {"lt": 9}}}}').count() == 9
    assert server.request("GET", "/_nodes/stats/indices/search")["nodes"].popitem()[1]["indices"]["search"]["scroll_current"] == 0


def foreign_documents():
    create("foreign", day={"type": "date", "format": "dd/MM/yyyy||epoch_second"}, spot={"type": "geo_point"},
           parts={"type": "nested"}, seen={"type": "date"})
    server.request("PUT", "/foreign/_doc/1?refresh", {"day": "02/01/2026", "spot": {"lat": 1, "lon": 2}, "parts": {"n": "3"},
                                                      "a.b": 4, "seen": "2026-01-02T02:00:00.5+02:00"})
    day = datetime.datetime(2026, 1, 2, tzinfo=datetime.timezone.utc)
    assert table(load(server.options("foreign")), "day") == [{
        "a": {"b": 4}, "day": day, "parts": [{"n": "3"}], "seen": day.replace(microsecond=500_000), "spot": {"lat": 1, "lon": 2}}]
    with fails("index_not_found"):
        load(server.options("absent")).count()


def operations():
    options = {**server.options("people"), **BY_ID, "es.mapping.exclude": "id"}

    def write(columns, operation, mode="append", **more):
        save(spark.range(1).select(F.lit(HOSTILE).alias("id"), *map(F.expr, columns)), options, mode,
             **{"es.write.operation": operation}, **more)
        return stored("people")

    assert write(["1.0D AS n", "map('k\"', 'v') AS m"], "upsert") == [{"_id": HOSTILE, "n": 1.0, "m": {'k"': "v"}}]
    assert load(options).dtypes[-1] == ("n", "float")
    script = {"es.update.script.inline": "ctx._source.n += params.by", "es.update.script.params": "by:n"}
    assert write(["2.5D AS n"], "update", **script)[0]["n"] == 3.5
    with fails("version_conflict"):
        write([], "create")
    with fails("mapper_parsing_exception", "[n]"):
        write(["'text' AS n"], "index")
    with fails("already has documents"):
        write([], "index", "error")
    assert write([], "index", "ignore")[0]["n"] == 3.5
    assert write([], "delete") == []
    save(spark.range(3), server.options("people"))
    assert write(["7 AS n"], "index", "overwrite") == [{"_id": HOSTILE, "n": 7}]
    with fails("name one index"):
        save(spark.range(1), server.options("peo*"), "overwrite")
    with fails("does not exist"):
        save(spark.range(1), server.options("absent"), **{"es.index.auto.create": "no"})


def patterns_and_streams():
    rows, add = order_stream("input")
    add(range(1, 7))
    rows.writeStream.trigger(availableNow=True).start(**server.options("log-{at|yyyy.MM.dd-HH}")).awaitTermination()
    assert len(stored("log-2026.03.29-01")) == 6


def conflicts_in_streams():
    rows, add = order_stream("conflicts")
    add(range(1, 4))
    options = {**server.options("created"), **BY_ID, "es.write.operation": "create"}

    def run(frame):
        frame.writeStream.trigger(availableNow=True).start(**options).awaitTermination()

    for _ in range(2):
        run(rows.select("id", F.lit("first").alias("note")))
    with fails("version_conflict", "another document"):
        run(rows.select("id", F.lit("second").alias("note")))
    assert [row["note"] for row in stored("created")] == ["first"] * 3


def dates_in_index_names():
    """The weeks are those of Java's SimpleDateFormat."""
    days = spark.sql("SELECT explode(array(DATE '2024-12-28', DATE '2024-12-29')) AS day")
    for pattern, names in (("d-{day}", ["d-2024-12-28", "d-2024-12-29"]), ("w-{day|YYYY.'w'ww}", ["w-2024.w52", "w-2025.w01"])):
        save(days, server.options(pattern))
        assert sorted(server.request("GET", f"/{pattern[:2]}*")) == names


def fractions_and_missing_indexes():
    create("whole", n={"type": "long"})
    server.request("PUT", "/whole/_doc/1?refresh", {"n": 2.5})
    assert load(server.options("whole")).collect() == [(2,)]

    frame = load(server.options("absent"), **{"es.index.read.missing.as.empty": True})
    assert (frame.columns, frame.count(), frame.collect()) == ([], 0, [])


def hadoop_output_format():
    def write(values, **more):
        conf = {"es.nodes": server.url, "es.resource": "rdd-{to.name}/doc", **BY_ID, **more}
        spark.sparkContext.parallelize([("key", value) for value in values], 1).saveAsNewAPIHadoopFile(
            path="-", outputFormatClass="org.elasticsearch.hadoop.mr.EsOutputFormat", conf=conf,
            keyClass="org.apache.hadoop.io.NullWritable", valueClass="org.elasticsearch.hadoop.mr.LinkedMapWritable")

    target = {"to": {"name": "a"}}
    write([])
    write([{"id": HOSTILE, "tags": ("x",), **target}, {"id": 1, "n": 1, **target}], **{"es.mapping.exclude": "id,to"})
    write([json.dumps({"id": 2, **target}, indent=1)], **{"es.input.json": "yes"})
    write([{"id": 1, "n": 4, **target}], **{"es.write.operation": "update", "es.update.script.params": "by:n",
                                            "es.update.script.inline": "ctx._source.n += params.by"})
    with fails("requires a JSON object"):
        write(["{}\n{}"], **{"es.input.json": "yes"})
    assert stored("rdd-a") == [{"_id": HOSTILE, "tags": ["x"]}, {"_id": "1", "n": 5}, {"_id": "2", "id": 2, **target}]


def primary_keys():
    options = {**server.options("totals"), "document-id.key-delimiter": "$"}
    _, apply = sql_writer("elasticsearch", options, "a string, b timestamp_ntz, n int", ["a", "b"])
    noon = datetime.datetime(2026, 1, 2, 12)
    apply([("x", noon, 1), (HOSTILE, noon, 2)], [], Step(None, 0, 2))
    apply([("x", noon, None)], [(HOSTILE, noon), ("absent", noon)], Step(None, 2, 5))
    assert stored("totals") == [{"_id": "x$2026-01-02T12:00", "a": "x", "b": "2026-01-02T12:00:00.000000", "n": None}]


def ambiguous_keys():
    def write(index, is_new):
        settings = {"millrace.distinctIDs": str(is_new).lower()}
        _, apply = sql_writer("elasticsearch", server.options(index), "a string, b string", ["a", "b"], settings=settings)
        apply([("a_b", "c")], [], Step(None, 0, 1))

    with fails("document-id.key-delimiter"):
        write("refused", True)
    write("existing", False)
    assert stored("existing") == [{"_id": "a_b_c", "a": "a_b", "b": "c"}]


for check in (values, foreign_documents, operations, patterns_and_streams, primary_keys, dates_in_index_names,
              hadoop_output_format, fractions_and_missing_indexes, conflicts_in_streams, ambiguous_keys):
    check()
print("opensearch: ok")
