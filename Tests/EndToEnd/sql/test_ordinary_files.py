"""Files and records as people and other programs write them give the right rows, or a message with the cause and the fix."""
import bz2
import gzip
import json
import os
import subprocess
import tempfile
from contextlib import contextmanager
from pathlib import Path

import pytest
from confluent_kafka.admin import NewPartitions
from harness.waiting import wait_until

from sql.sql_support import difference

pytestmark = pytest.mark.core

ALL = "SELECT * FROM t"


def saved(sql, files):
    """Create a directory with the given text or bytes at each relative path."""
    path = Path(tempfile.mkdtemp(dir=sql.dir))
    for name, content in files.items():
        (path / name).parent.mkdir(parents=True, exist_ok=True)
        (path / name).write_bytes(content.encode() if isinstance(content, str) else content)
    return path


def table(columns, settings, clause=""):
    pairs = ", ".join(f"'{key}' = '{value}'" for key, value in settings.items())
    return f"CREATE TABLE t ({columns}) {clause} WITH ({pairs});\n"


def files(columns, path, format_name, settings=None, clause=""):
    return table(columns, {"connector": "filesystem", "path": path, "format": format_name, **(settings or {})}, clause)


def csv(sql, columns, content, settings=None):
    return files(columns, saved(sql, {"a.csv": content}), "csv", settings) + ALL


def json_lines(sql, columns, content, settings=None):
    return files(columns, saved(sql, {"a.json": content}), "json", settings) + ALL


def check(sql, script, expected, *warnings):
    """Compare the rows. Each text must appear once in the messages; without any, there must be no warning."""
    result = sql.run(script, "--bounded", "-o", "json")
    assert result.returncode == 0, (result.stderr, script)
    problem = difference([json.loads(line).values() for line in result.stdout.splitlines()], expected)
    assert not problem, f"{problem}\n{result.stderr}\n{script}"
    assert all(result.stderr.count(text) == 1 for text in warnings), (result.stderr, script)
    assert warnings or "warning" not in result.stderr, (result.stderr, script)


def fails(sql, script, *texts):
    result = sql.run(script, "--bounded", "-o", "json")
    assert result.returncode == 1 and all(text in result.stderr for text in texts), (result.stdout, result.stderr, script)
    assert "CSVReadOptions" not in result.stderr, result.stderr


@contextmanager
def following(sql, script):
    """Run a query until the block ends. Yields a function that waits for the expected rows and a message."""
    logs = saved(sql, {})
    output, errors = logs / "stdout.log", logs / "stderr.log"
    command = [sql.program, "sql", "-b", sql.bootstrap, "-o", "json", script]

    def rows():
        return [tuple(json.loads(line)["row"].values()) for line in output.read_text().split("\n")[:-1]]

    def expect(expected, warning=""):
        wait_until(f"the rows {expected} {warning}", lambda: len(rows()) >= len(expected) and warning in errors.read_text(),
                   details=lambda: output.read_text() + errors.read_text())
        assert sorted(rows()) == expected, rows()

    with output.open("w") as out, errors.open("w") as err:
        with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=err) as process:
            try:
                yield expect
            finally:
                process.kill()


def test_json_names_match_or_are_reported(sql):
    check(sql, json_lines(sql, "userid INT", '{"userId":1}\n{"schema":{"type":"struct"},"payload":{"userid":2}}\n'), [(1,), (2,)])
    check(sql, json_lines(sql, "id INT, amount INT", '{"id":1,"total":5}\n{"id":2,"total":6}\n'), [(1, None), (2, None)],
          "the field 'amount'", "id, total")
    event = '{"before":null,"after":{"id":1},"op":"c"}\n'
    check(sql, json_lines(sql, "id INT", event), [(None,)], "'format' = 'debezium-json'")


def test_upsert_keys_do_not_collapse(sql):
    keys = [b'{"ID":1}', b'{"ID":2}', b'{"schema":{"type":"struct"},"payload":{"id":3}}']
    sql.topic("keys", [(key, {"v": number}) for number, key in enumerate(keys)])
    settings = {"connector": "upsert-kafka", "topic": "keys", "key.format": "json", "value.format": "json"}
    check(sql, table("id INT, v INT, PRIMARY KEY (id) NOT ENFORCED", settings) + ALL, [(1, 0), (2, 1), (3, 2)])
    fails(sql, table("k INT, v INT, PRIMARY KEY (k) NOT ENFORCED", settings) + ALL, "PRIMARY KEY column 'k' is NULL", "has ID")


def test_directories_fill_columns(sql):
    columns, by_day, row = "id INT, dt STRING", "PARTITIONED BY (dt)", [(1, "2026-03-01")]
    path = saved(sql, {"DT=2026-03-01/a": "id\n1\n"})
    check(sql, files(columns, path, "csv", clause=by_day) + ALL, row)
    check(sql, files(columns, path / "DT=2026-03-01", "csv", clause=by_day) + ALL, row)
    check(sql, files(columns, path, "csv") + ALL, row)
    check(sql, files(columns, saved(sql, {"dt=2026-03-01/a": '{"id":1}\n'}), "json") + ALL, row)
    check(sql, files(columns, saved(sql, {"2026-03-01/a": "id\n1\n"}), "csv", clause=by_day) + ALL, [(1, None)],
          "no directory dt=VALUE")


def test_absent_columns_and_files_are_reported(sql):
    path = saved(sql, {"a.csv": "id,name\n1,Ann\n", "b.csv": "id,amount\n2,5\n", "c.txt": "id,name\n3,Cy\n"})
    columns, rows = "id INT, name STRING, amount INT", [(1, "Ann", None), (2, None, 5)]
    check(sql, files(columns, path / "*.csv", "csv") + ALL, rows,
          "a.csv: no column is named amount", "b.csv: no column is named name")
    check(sql, files(columns, path / "*.tsv", "csv") + ALL, [], "found no file", "*.tsv")


def test_headers_are_not_read_as_rows(sql):
    check(sql, csv(sql, "id STRING, name STRING, city STRING", "Customers,,\nname,id,city\nAnn,1,Oslo\n"), [("1", "Ann", "Oslo")])
    check(sql, csv(sql, "id INT, qty INT, amount INT", "Report\nid,amount,qty\n1,100,2\n"), [(1, 2, 100)])
    columns, text = "city STRING, name STRING", "customer,city\nAnn,Oslo\n"
    fails(sql, csv(sql, columns, text), "may be a header", "'csv.header' = 'true'", "'csv.column-names'")
    fails(sql, csv(sql, columns, text, {"csv.header": "true", "csv.column-names": "name,city"}), "semicolons")
    check(sql, csv(sql, columns, text, {"csv.header": "true", "csv.column-names": "name;city"}), [("Oslo", "Ann")])
    fails(sql, csv(sql, "id INT, qty INT", "Nr,Anzahl\n1,2\n"), "if this line is a header", "'csv.column-names'")
    text = "Exported by,Bo\nname,city\nAnn,Oslo\n"
    fails(sql, csv(sql, columns, text), "'csv.skip-lines' = '1'")
    check(sql, csv(sql, columns, text, {"csv.skip-lines": "1"}), [("Oslo", "Ann")])


LIVE = {"source.monitor-interval": "20 ms", "source.last-line-delay": "1 h"}


@pytest.mark.parametrize("format_name, start, rest", [
    ("csv", "id,amount\n1,500\n2,12", "50\n3,700\n"),
    ("json", '{"id":1,"amount":500}\n{"id":2,"amount":12', '50}\n{"id":3,"amount":700}'),
], ids=["csv", "json"])
def test_growing_files_give_whole_rows(sql, format_name, start, rest):
    """`start` ends inside the second row. The first row shows that the query has read that far."""
    path = saved(sql, {"a": start})
    with following(sql, files("id INT, amount INT", path, format_name, LIVE) + ALL) as expect:
        expect([(1, 500)])
        with (path / "a").open("a") as file:
            file.write(rest)
        expect([(1, 500), (2, 1250), (3, 700)])


def test_source_options_decide_about_appended_lines_and_bad_files(sql):
    path = saved(sql, {"a": "1\n"})
    settings = {**LIVE, "source.last-line-delay": "10 ms", "source.read-appended-lines": "false"}
    with following(sql, files("id INT", path, "csv", settings) + ALL) as expect:
        expect([(1,)])
        with (path / "a").open("a") as file:
            file.write("2\n")
        expect([(1,)], "'source.read-appended-lines' = 'true'")
    path = saved(sql, {"a": '{"id":1}'.encode("utf-16"), "b": '{"id":2}\n'})
    for value in ("false", "true"):
        fails(sql, files("id INT", path, "json", {"source.continue-past-bad-files": value}) + ALL, "looks like UTF-16")


def test_renamed_files_are_read_once(sql):
    path = saved(sql, {"a.csv.tmp": "1\n", "b.csv._COPYING_": "2\n"})
    with following(sql, files("id INT", path, "csv", {**LIVE, "source.last-line-delay": "10 ms"}) + ALL) as expect:
        expect([], "temporary name")
        os.rename(path / "a.csv.tmp", path / "a.csv")
        os.rename(path / "b.csv._COPYING_", path / "b.csv")
        (path / "c.csv").write_text("3")
        expect([(1,), (2,), (3,)])


def test_inferred_columns_stop_at_what_they_would_lose(sql):
    # The sample is the first and last 1,000 records.
    usual = {"id": 1, "ts": "2026-03-01T00:00:00.100Z", "tags": {"a": "1"}}
    for topic, unusual, cause in [("coupons", {"coupon": "x"}, "'coupon' has no column"),
                                  ("tags", {"tags": {"b": "2"}}, "'tags.b' has no column"),
                                  ("times", {"ts": "2026-03-01T00:00:00.100456Z"}, "cuts off microseconds")]:
        records = [*[usual] * 1000, {**usual, "none": None}, usual | unusual, *[usual] * 1000]
        sql.topic(topic, [(None, record) for record in records])
        fails(sql, f"SELECT * FROM {topic}", cause, "declare the table")

    assert len(sql.rows("SELECT id, ts, tags FROM coupons")) == 2002
    sql.topic("wide", [(None, {"n": 9007199254740993}), (None, {"n": 1.0})])
    fails(sql, "SELECT SUM(n) FROM wide", "rounds 9007199254740993")


def test_a_new_partition_stops_a_running_query(sql):
    sql.topic("growing", [(None, {"id": 1})])
    with following(sql, "SELECT id FROM growing") as expect:
        expect([(1,)])
        sql.cluster.admin.create_partitions([NewPartitions("growing", 2)])["growing"].result(30)
        expect([(1,)], "millrace: partition growing-1 is new")


def test_csv_output_reads_back(sql):
    declaration = files("a ARRAY<STRING>, s STRING", sql.dir / "written", "csv", {"csv.null-literal": "NA"})
    insert = "INSERT INTO t VALUES (ARRAY['x;y', 'NA', '\"z'], 'NA'), (ARRAY['z'], CAST(NULL AS STRING))"
    result = sql.run(declaration + insert, "--bounded")
    assert result.returncode == 0, result.stderr
    assert sql.rows(declaration + ALL + " ORDER BY s NULLS LAST") == [
        {"a": ["x;y", "NA", '"z'], "s": "NA"}, {"a": ["z"], "s": None}]


COLUMNS = "order_id INT, name STRING, amount DECIMAL(9, 2), sold DATE"
CLEAN = [(1, "Zoë", 1250.5, "2026-03-14"), (2, "Bo", 3.5, "2026-03-04")]
HEADER = "order_id,name,amount,sold\n"
TEXT = HEADER + "1,Zoë,1250.50,2026-03-14\n2,Bo,3.50,2026-03-04\n"


def test_saved_csv_files_give_the_clean_rows(sql):
    forms = [TEXT, TEXT.replace(",", ";"), TEXT.replace(",", "\t"), "\ufeff" + TEXT.replace("\n", "\r\n"),
             bz2.compress(TEXT.encode()), TEXT.replace(",", ", "), "sep=|\n" + TEXT.replace(",", "|"),
             TEXT.replace(HEADER, "Order ID,NAME,Amount,Sold\n"), "Sales,,,\n\n" + TEXT, TEXT.replace("\n", "\n\n"),
             TEXT.replace("\n1,", "\n1.0,"), TEXT.replace("2026-03-14", "14.03.2026").replace("2026-03-04", "4 Mar 2026")]
    path = saved(sql, {f"{number}.csv": form for number, form in enumerate(forms)})
    check(sql, files(COLUMNS, path, "csv") + ALL, CLEAN * len(forms))


def test_unclear_csv_files_name_an_option_that_works(sql):
    for content, option, value in [
            (TEXT.replace(",", ";").replace("1250.", "1.250,").replace("3.5", "3,5"), "csv.decimal-separator", ","),
            (TEXT.replace("2026-03-14", "3/14/2026").replace("2026-03-04", "3/4/2026"), "csv.date-order", "month-first"),
            (TEXT.encode("latin-1"), "source.encoding", "windows-1252"), (TEXT.encode("utf-16"), "source.encoding", "UTF-16"),
            (TEXT.encode("utf-16-le"), "source.encoding", "UTF-16LE"), (TEXT.encode("utf-32"), "source.encoding", "UTF-32")]:
        fails(sql, csv(sql, COLUMNS, content), f"'{option}'")
        check(sql, csv(sql, COLUMNS, content, {option: value}), CLEAN)
    check(sql, csv(sql, COLUMNS, TEXT + ",,,\n"), [*CLEAN, (None,) * 4], "'csv.skip-empty-rows'")
    check(sql, csv(sql, COLUMNS, TEXT + ",,,\n", {"csv.skip-empty-rows": "true"}), CLEAN)


def test_encodings_have_the_names_of_pyspark(sql):
    for name, codec, text in [("ISO-8859-1", "latin-1", "é\x80"), ("cp1252", "cp1252", "é€"), ("US-ASCII", "ascii", "a"),
                              ("UTF-16LE", "utf-16-le", "名前"), ("UTF-16", "utf-16-be", "名前"), ("KOI8-R", "koi8-r", "Да"),
                              ("Shift_JIS", "shift_jis", "表\\"), ("windows-1258", "cp1258", "ăa"), ("utf_8", "utf-8-sig", "é")]:
        path = saved(sql, {"a": f"{text}\r\nb\n".encode(codec)})
        check(sql, files("s STRING", path, "raw", {"source.encoding": name}) + ALL, [(text,), ("b",)])
    fails(sql, csv(sql, "s STRING", "s\n", {"source.encoding": "KOI9"}), "'source.encoding'", "KOI9", "iconv -l")


def test_a_declared_encoding_applies_to_the_header_and_to_every_line(sql):
    content = "größe,n\nÃ©,1\nü,2\n".encode("latin-1")
    check(sql, csv(sql, "`größe` STRING, n INT", content, {"source.encoding": "latin-1"}), [("Ã©", 1), ("ü", 2)])
    fails(sql, csv(sql, "`größe` STRING, n INT", "größe,n\na,1\n".encode("latin-1"), {"csv.header": "true"}), "'source.encoding'")
    fails(sql, csv(sql, "s STRING", b"s\na\n\x81 \n", {"source.encoding": "Shift_JIS"}), "a.csv:3", "not valid Shift_JIS")


def test_json_arrays_and_documents_need_no_option(sql):
    objects = [{"id": 1, "tags": ["a]", "{"]}, {"id": 2, "tags": []}]
    forms = [json.dumps(objects), json.dumps(objects, indent=2), "[" + ",\n".join(map(json.dumps, objects)) + "]",
             "".join(json.dumps(each, indent=1) for each in objects)]
    path = saved(sql, {"empty.json": "[]", **{f"{number}.json": form for number, form in enumerate(forms)}})
    assert sql.rows(files("id INT, tags ARRAY<STRING>", path, "json") + ALL) == objects * len(forms)
    fails(sql, json_lines(sql, "id INT", '[\n{"id":1},\n{"id":2'), "a.json:3")


def test_blank_lines_of_a_produced_file_are_not_rows(sql):
    path = saved(sql, {"a.json": '{"id":1}\n\n{"id":2}\n\n\n'})
    sql.topic("blank_lines", [])
    subprocess.run([sql.program, "produce", "-b", sql.bootstrap, "blank_lines", path / "a.json"], check=True, timeout=60)
    check(sql, "SELECT id FROM blank_lines", [(1,), (2,)])


def test_compressed_output_reads_back(sql):
    # The long value ends a gzip member.
    values = ["x" * 300_000, "é"]
    for format_name, option, suffix, lines in [
            ("csv", "sink.compression", ".csv.gz", values), ("raw", "sink.compression", ".txt.gz", values),
            ("json", "sink.compression", ".jsonl.gz", [f'{{"s":"{value}"}}' for value in values]),
            ("parquet", "parquet.compression", ".parquet", None)]:
        path = saved(sql, {})
        declaration = files("s STRING", path, format_name, {option: "gzip"})
        result = sql.run(declaration + "INSERT INTO t VALUES (REPEAT('x', 300000)), ('é')", "--bounded")
        assert result.returncode == 0, result.stderr
        [written] = path.glob("part-*")
        # Snappy would need more than 14,000 bytes.
        assert written.name.endswith(suffix) and written.stat().st_size < 3000, written
        assert not lines or gzip.decompress(written.read_bytes()).decode().splitlines() == lines
        check(sql, declaration + "SELECT CHAR_LENGTH(s) FROM t", [(300_000,), (1,)])
    fails(sql, csv(sql, "s STRING", "s\n", {"sink.compression": "zstd"}), "'sink.compression'", "gzip")
    fails(sql, csv(sql, "s STRING", "s\n", {"parquet.compression": "gzip"}), "'parquet.compression'")


def test_a_percent_sign_without_two_digits_stays_in_a_partition_value(sql):
    path = saved(sql, {"k=5%+5/a": "id\n1\n", "k=%C3%A9%2F/a": "id\n2\n"})
    check(sql, files("id INT, k STRING", path, "csv", clause="PARTITIONED BY (k)") + ALL + " ORDER BY id",
          [(1, "5%+5"), (2, "é/")])


def test_the_advice_for_spreadsheet_cells_works(sql):
    text = TEXT + "Total,,1254.00,\n"
    skip = "SET 'pipeline.bad-records' = 'dead-letter'"
    fails(sql, csv(sql, COLUMNS, text), "a.csv:4", skip)
    check(sql, f"{skip};{csv(sql, COLUMNS, text)}", CLEAN, " 1 bad")
    fails(sql, csv(sql, "n INT", "n\n(17)\n"), "declare it as STRING")
    fails(sql, csv(sql, "d DATE", "d\n46095\n"), "TIMESTAMPADD(DAY, value, DATE '1899-12-30')", "TO_DATE(value, 'yyyyMMdd')")
    fails(sql, json_lines(sql, "d DATE", '{"d":20526}\n'), "TIMESTAMPADD(DAY, value, DATE '1970-01-01')")
    check(sql, """SELECT TIMESTAMPADD(DAY, 46095, DATE '1899-12-30'), TO_DATE('20260314', 'yyyyMMdd'),
        TIMESTAMPADD(DAY, 20526, DATE '1970-01-01')""", [("2026-03-14",) * 3])


def test_csv_of_other_programs_is_read_with_options(sql):
    columns, spark = "s STRING, n INT, ts TIMESTAMP(0)", '"say \\"hi\\"",N/A,1773493500\n'
    settings = {}
    for option, value in [("csv.escape-character", "\\"), ("csv.null-values", "N/A;-"), ("csv.timestamp-unit", "seconds")]:
        fails(sql, csv(sql, columns, spark, settings), f"'{option}'")
        settings[option] = value
    check(sql, csv(sql, columns, spark, settings), [('say "hi"', None, "2026-03-14T13:05:00")])
    hive = {"csv.field-delimiter": "\\u0001", "csv.trim-text": "true", "source.partitions": "2"}
    check(sql, csv(sql, columns, " a,b \x017\x012026-03-14 13:05:00 UTC\n", hive), [("a,b", 7, "2026-03-14T13:05:00")])


def test_saved_json_files_give_the_clean_rows(sql):
    rows = [json.dumps(dict(zip(HEADER.strip().split(","), row, strict=True)), ensure_ascii=False) for row in CLEAN]
    text = "\n".join(rows)
    forms = [text, "".join(rows), "\ufeff" + "\r\n\r\n".join(rows), text.replace("order_id", "Order ID"),
             text.replace("2026-03-14", "14.03.2026"), gzip.compress(text.encode())]
    path = saved(sql, {f"{number}.json": form for number, form in enumerate(forms)})
    check(sql, files(COLUMNS, path, "json") + ALL, CLEAN * len(forms))
    text = text.replace("2026-03-04", "4/3/2026")
    fails(sql, json_lines(sql, COLUMNS, text), "'json.date-order'")
    check(sql, json_lines(sql, COLUMNS, text, {"json.date-order": "day-first"}), CLEAN)
    fails(sql, json_lines(sql, "ts TIMESTAMP(0)", '{"ts":1773493500}\n'), "'json.timestamp-unit'")
    check(sql, json_lines(sql, "ts TIMESTAMP(0)", '{"ts":1773493500}\n', {"json.timestamp-unit": "seconds"}),
          [("2026-03-14T13:05:00",)])


def test_unreadable_lines_are_skipped_and_counted(sql):
    long = b"x" * (1 << 20)
    settings = {"csv.ignore-parse-errors": "true", "csv.header": "false", "csv.field-delimiter": ","}
    check(sql, csv(sql, "id INT, s STRING", b"1,a\n2,Zo\xeb\n3," + long + b"\n4,d\n", settings), [(1, "a"), (4, "d")], " 2 bad")
    content = b'{"id":1}\n{"id":2,"s":"Zo\xeb"}\n{"id":3,"s":"' + long + b'"}\n{"id":4}\n'
    check(sql, json_lines(sql, "id INT", content, {"json.ignore-parse-errors": "true"}), [(1,), (4,)], " 2 bad")


def test_debezium_events_keep_the_last_row_of_each_key(sql):
    fields = [{"field": "price", "name": "org.apache.kafka.connect.data.Decimal", "parameters": {"scale": "2"}},
              {"field": "sold", "name": "io.debezium.time.Date"}]
    update = {"before": None, "after": {"id": 1, "price": "AeI=", "sold": 20000}, "op": "u"}
    events = [{"before": None, "after": {"id": key, "price": 1, "sold": None}, "op": "c"} for key in (1, 2)]
    events += [{"schema": {"fields": [{"field": "after", "fields": fields}]}, "payload": update},
               {"before": {"id": 2}, "after": None, "op": "d"}, None]
    sql.topic("changes", [(b"key", event) for event in events])
    columns = "id INT, price DECIMAL(9, 2), sold DATE, PRIMARY KEY (id) NOT ENFORCED"
    check(sql, table(columns, {"connector": "kafka", "topic": "changes", "format": "debezium-json"}) + ALL,
          [(1, 4.82, "2024-10-04")])


def test_time_formats_follow_flink(sql):
    path = saved(sql, {"a": "2025-06-09 14:30:00.250,9 June 2025,2025/06/09 14:30\n"})
    query = """SELECT TO_DATE(a, 'yyyy-MM-dd'), UNIX_TIMESTAMP(a, 'yyyy-MM-dd HH:mm:ss'), TO_TIMESTAMP(a, 'yyyy-MM-dd HH:mm:ss'),
        TO_DATE(b, 'd MMM yyyy'), DATE_FORMAT(TO_TIMESTAMP(c, 'yyyy/MM/dd HH:mm[:ss]'), 'yyyy-MM-dd[ HH:mm]') FROM t"""
    check(sql, "SET 'table.local-time-zone' = 'UTC';" + files("a STRING, b STRING, c STRING", path, "csv") + query,
          [("2025-06-09", 1749479400, "2025-06-09T14:30:00.250", "2025-06-09", "2025-06-09 14:30")])


def test_mistakes_in_time_formats_are_reported(sql):
    formats = {"yyyy-MM-DD": "day of the month is 'dd'", "yyyy-mm-dd": "month is 'MM'", "HH:MM": "minute is 'mm'",
               "HH:mm:SS": "second is 'ss'", "hh:mm": "0 to 23 is 'HH'"}
    columns = ", ".join(f"DATE_FORMAT(a, '{pattern}') IS NULL" for pattern in formats)
    script = files("a TIMESTAMP(0), b STRING", saved(sql, {"a": "2026-03-15 12:30:00,03/01/2026\n"}), "csv")
    check(sql, f"{script}SELECT {columns}, TO_DATE(b) FROM t", [(False,) * 5 + (None,)],
          *formats.values(), "'03/01/2026' is not a time")


def test_hints_apply_or_warn(sql):
    sql.topic("numbers", [(None, {"a": 1})])
    sql.topic("others", [(None, {"a": 2})])
    check(sql, "SELECT * FROM numbers /*+ OPTIONS('scan.startup.mode' = 'latest-offset') */", [])
    check(sql, "SELECT a FROM numbers /*+ OPTIONS('topic' = 'others') */ UNION ALL SELECT a FROM numbers", [(1,), (2,)])
    check(sql, "SELECT /*+ STATE_TTL('numbers' = '1h') */ * FROM numbers", [(1,)], "the hint STATE_TTL has no effect")
    both = "SELECT * FROM t UNION ALL SELECT * FROM t /*+ OPTIONS('csv.date-order' = 'month-first') */"
    check(sql, files("d DATE", saved(sql, {"a": "3/4/2026\n"}), "csv", {"csv.date-order": "day-first"}) + both,
          [("2026-04-03",), ("2026-03-04",)])


def test_bounded_joins_avoid_products(sql):
    declaration = files("x INT", saved(sql, {"a": "".join(f"{x}\n" for x in range(20))}), "csv")
    query = "SELECT COUNT(*) FROM t a, t b, t c, t f WHERE f.x = a.x AND f.x = b.x AND f.x = c.x"
    plan = sql.run(f"{declaration}EXPLAIN {query}", "--bounded").stdout
    assert plan.count("Join inner keys=[left.x = right.x]") == 3, plan
    check(sql, declaration + query, [(20,)])
    check(sql, declaration + "SELECT COUNT(*) FROM t a, t b WHERE a.x < b.x", [(190,)], "has no equality")


def test_differences_from_flink_are_reported(sql):
    check(sql, "SELECT CAST(DATE '2025-06-09' AS CHAR(7)), MAP['p', 1, 'q', 2] = MAP['q', 2, 'p', 1]", [("2025-06-09", True)],
          "length")
    fails(sql, "SELECT REGEXP('millrace', '[a-z&&[^x]]')", "nested character classes")
