"""Print docs/reference/features.md, the table of features by API. `make docs` runs this script.

Each supported cell names the page that describes the feature and a test that uses it through that API.
Tests/Tidy/test_feature_table.py checks that both exist.
"""
from dataclasses import dataclass


@dataclass(frozen=True)
class Yes:
    # A path below docs/.
    page: str
    # A file below Tests/, or FILE::FUNCTION if the file also tests other features.
    test: str
    text: str = "Yes"


Cell = Yes | str
NO = "No"
APIS = ("PySpark DataFrames", "DStreams and RDDs", "SQL", "Swift")

SPARK = "EndToEnd/spark"
SQL = "EndToEnd/sql"
JOBS = "EndToEnd/jobs"
STORES = "EndToEnd/stores"
CONNECTORS = "EndToEnd/connectors"
SQL_CASES = "SQLTests/Cases"
STREAMS = "MillraceStreamsTests"

# The cells of each feature, in the order of APIS.
FEATURES: dict[str, tuple[Cell, Cell, Cell, Cell]] = {
    "Windows": (
        Yes("pyspark/streaming.md", f"{SPARK}/programs/tumbling_append.py"),
        Yes("pyspark/dstreams.md", f"{SPARK}/rdd_programs/windows.py", "By batch time"),
        Yes("sql/windows.md", f"{SQL_CASES}/windows.test"),
        Yes("swift/jobs.md", f"{STREAMS}/WindowShapeTests.swift::keyedResultsEqualTheReference")),
    "Session windows": (
        Yes("pyspark/streaming.md", f"{SPARK}/programs/sessions.py"),
        NO,
        Yes("sql/windows.md", f"{SQL_CASES}/windows.test"),
        Yes("swift/jobs.md", f"{STREAMS}/SessionAndCountWindowTests.swift::sessionsEqualTheReference")),
    "Joins of two streams": (
        Yes("pyspark/streaming.md", f"{SPARK}/programs/interval_join.py"),
        Yes("pyspark/dstreams.md", f"{SPARK}/rdd_programs/joins.py", "By batch"),
        Yes("sql/windows.md", f"{SQL_CASES}/joins-by-time.test"),
        Yes("swift/jobs.md", f"{STREAMS}/IntervalJoinTests.swift::equalsBruteForce")),
    "Your own state for each key": (
        Yes("pyspark/python-functions.md", f"{SPARK}/programs/pandas_state.py"),
        Yes("pyspark/dstreams.md", f"{SPARK}/rdd_programs/running_state.py"),
        Yes("sql/python.md", f"{SQL}/test_sql_aggregates.py::test_python_accumulator_has_each_row_once_through_a_kill",
            "In aggregates"),
        Yes("swift/jobs.md", f"{STREAMS}/ProcessTests.swift")),
    "Row patterns (`MATCH_RECOGNIZE`)": (NO, NO, Yes("sql/windows.md", f"{SQL_CASES}/patterns.test"), NO),
    "Python functions": (
        Yes("pyspark/python-functions.md", f"{SPARK}/test_udfs.py"),
        Yes("pyspark/dstreams.md", f"{SPARK}/rdd_programs/transformations.py"),
        Yes("sql/python.md", f"{SQL}/test_sql.py::test_python_functions_return_values_and_report_failures"),
        NO),
    "`pyspark.ml` pipelines": (
        Yes("pyspark/learning.md", f"{SPARK}/test_ml.py::test_results_equal_those_of_spark"), NO, NO, NO),
    "Models that learn from a stream": (
        Yes("pyspark/learning.md", f"{SPARK}/learning_checks.py::check_streams"),
        Yes("pyspark/learning.md", f"{SPARK}/test_mllib.py::test_models_and_predictions_equal_those_of_spark"),
        Yes("sql/learning.md", f"{SQL_CASES}/learning.test"),
        Yes("swift/jobs.md", f"{JOBS}/test_analytics.py::test_models_and_predictions_equal_numpy")),
    "Graph algorithms": (
        Yes("pyspark/learning.md", f"{SPARK}/test_graph_results.py::test_results_equal_networkx"),
        NO,
        Yes("sql/learning.md", f"{SQL_CASES}/graphs.test"),
        Yes("swift/jobs.md", f"{JOBS}/test_analytics.py::test_graph_algorithms_equal_networkx")),
    "Exactly-once from topic to topic": (
        Yes("pyspark/streaming.md", f"{SPARK}/test_jobs.py::test_program_stays_exact_through_kills_an_upgrade_and_a_rescale"),
        Yes("pyspark/dstreams.md", f"{SPARK}/test_dstreams.py::test_job_stays_exact_when_the_worker_of_its_driver_is_killed",
            "State, but not outputs"),
        Yes("start/concepts.md", f"{SQL}/test_job.py::test_job_is_exactly_once_through_a_kill_and_an_upgrade"),
        Yes("start/concepts.md", f"{JOBS}/test_jobs.py::test_examples_are_exact_through_kills_rescale_and_upgrade")),
    "One job on several workers": (
        Yes("jobs/workers.md", f"{SPARK}/test_processes.py::test_job_stays_exact_when_it_is_scaled_and_a_worker_is_killed"),
        Yes("pyspark/dstreams.md", f"{SPARK}/test_dstreams.py::test_job_stays_exact_through_kills_of_workers_and_a_broker",
            "Through the driver"),
        Yes("jobs/workers.md", f"{SQL}/test_models_and_graphs.py"),
        Yes("jobs/workers.md", f"{JOBS}/test_workers.py::test_words_are_counted_once_through_process_faults")),
    "Upgrades and savepoints": (
        Yes("jobs/upgrades.md", f"{SPARK}/test_processes.py::"
            "test_state_of_several_processes_survives_a_savepoint_an_upgrade_and_a_rescale"),
        Yes("pyspark/dstreams.md", f"{SPARK}/test_dstreams.py::test_state_survives_an_upgrade_and_returns_to_a_savepoint"),
        Yes("jobs/upgrades.md", f"{CONNECTORS}/capture_resync.py::check_edits"),
        Yes("swift/jobs.md", f"{JOBS}/test_workers.py::test_signed_job_is_upgraded_rescaled_and_restored")),
    "Dashboards": (
        Yes("jobs/dashboards.md", f"{SPARK}/dashboard_program.py"),
        NO,
        Yes("jobs/dashboards.md", f"{SQL}/test_connectors.py::test_dashboard_panels"),
        Yes("swift/jobs.md", f"{STREAMS}/DashboardTests.swift")),
    "Avro and Protobuf": (
        Yes("connectors/schemas.md", "EndToEnd/schemas/test_spark_functions.py"),
        NO,
        Yes("connectors/schemas.md", "EndToEnd/schemas/schema_formats.py"),
        Yes("swift/connectors.md", "EndToEnd/schemas/schema_jobs.py")),
    "Schema registry, with JSON Schema": (
        NO,
        NO,
        Yes("connectors/schemas.md", "EndToEnd/schemas/schema_formats.py::json_schema"),
        Yes("swift/connectors.md", "EndToEnd/schemas/schema_jobs.py")),
    "Text, JSON and CSV files": (
        Yes("connectors/files.md", f"{SPARK}/test_file_formats.py::test_reads_and_writes_match_spark"),
        Yes("pyspark/dstreams.md", f"{SPARK}/rdd_programs/text_files.py", "Text"),
        Yes("connectors/files.md", f"{SQL}/test_connectors.py::test_csv_files_in_many_dialects"),
        Yes("swift/connectors.md", f"{CONNECTORS}/test_file_formats.py")),
    "Parquet files": (
        Yes("connectors/files.md", f"{SPARK}/test_file_sources.py"),
        NO,
        Yes("connectors/files.md", f"{SQL}/test_sql_parquet.py"),
        Yes("swift/connectors.md", "MillraceConnectorsTests/ParquetSinkTests.swift", "Writes")),
    "Avro files": (Yes("connectors/files.md", f"{SPARK}/test_avro_files.py"), NO, NO, NO),
    "Files in S3": (
        Yes("connectors/buckets.md", f"{SPARK}/test_file_sources.py"),
        "Text",
        Yes("connectors/buckets.md", f"{SQL}/test_connectors.py::test_kinesis_and_s3_round_trips"),
        Yes("swift/connectors.md", f"{CONNECTORS}/aws_jobs.py")),
    "PostgreSQL": (
        Yes("connectors/databases.md", f"{SPARK}/test_formats.py::test_save_modes"),
        NO,
        Yes("connectors/databases.md", f"{CONNECTORS}/test_postgres_values.py",
            "Lookups, writes"),
        Yes("swift/connectors.md", f"{CONNECTORS}/test_postgres_sink.py", "Writes")),
    "PostgreSQL's changes": (
        Yes("connectors/change-capture.md", f"{SPARK}/source_program.py", "Reads"),
        NO,
        Yes("connectors/change-capture.md", f"{CONNECTORS}/test_postgres_changes.py::test_snapshot_and_stream_give_equal_values",
            "Reads"),
        Yes("swift/connectors.md", f"{CONNECTORS}/test_postgres_changes.py", "Reads")),
    "SQLite": (
        Yes("connectors/databases.md", f"{SPARK}/test_sinks.py::test_sqlite_reads_loosely_typed_columns"),
        NO,
        Yes("connectors/databases.md", f"{SQL}/test_connectors.py::test_sqlite_appends_upserts_and_lookups", "Lookups, writes"),
        Yes("swift/connectors.md", "MillraceConnectorsTests/SQLiteSinkTests.swift", "Writes")),
    "MySQL and MariaDB": (
        Yes("connectors/databases.md", f"{STORES}/test_mysql.py::test_mysql_reads_and_writes"),
        NO,
        Yes("connectors/databases.md", f"{STORES}/test_sql_stores.py::test_a_job_keeps_delta_and_mysql_exact_through_kills",
            "Writes"),
        NO),
    "MongoDB": (
        Yes("connectors/document-stores.md", f"{STORES}/test_mongodb.py::test_mongodb_reads_and_writes"),
        NO,
        Yes("connectors/document-stores.md", f"{STORES}/test_sql_stores.py::test_a_job_upserts_and_deletes_documents", "Writes"),
        NO),
    "Elasticsearch and OpenSearch": (
        Yes("connectors/document-stores.md", f"{STORES}/test_opensearch.py"),
        NO,
        Yes("connectors/document-stores.md", f"{STORES}/test_sql_stores.py::test_a_job_upserts_and_deletes_documents", "Writes"),
        NO),
    "Delta Lake": (
        Yes("connectors/delta.md", f"{STORES}/test_delta.py::test_merges"),
        NO,
        Yes("connectors/delta.md", f"{STORES}/test_sql_stores.py::test_a_script_appends_to_delta_and_refuses_passwords",
            "Writes"),
        NO),
    "Iceberg": (
        Yes("connectors/iceberg.md", f"{STORES}/test_iceberg_tables.py"),
        NO,
        Yes("connectors/iceberg.md", f"{CONNECTORS}/iceberg_sink.py::updates_and_deletions_leave_few_files", "Writes"),
        Yes("swift/connectors.md", f"{CONNECTORS}/iceberg_sink.py::a_swift_job_converts_its_types_and_skips_bad_rows", "Writes")),
    "Kinesis": (
        Yes("connectors/kinesis-sockets.md", f"{SPARK}/test_connectors.py"),
        Yes("pyspark/dstreams.md", f"{CONNECTORS}/test_aws.py::test_dstream_reads_each_record_once_and_hides_the_key", "Reads"),
        Yes("connectors/kinesis-sockets.md", f"{SQL}/test_connectors.py::test_kinesis_and_s3_round_trips"),
        Yes("swift/connectors.md", f"{CONNECTORS}/test_kinesis.py::test_job_copies_a_stream_of_moto")),
    "TCP sockets": (
        Yes("connectors/kinesis-sockets.md", f"{SPARK}/test_formats.py::test_socket_lines_join_a_table", "Reads"),
        Yes("pyspark/dstreams.md", f"{SPARK}/test_dstream_sources.py::test_sockets_and_files", "Reads"),
        Yes("connectors/kinesis-sockets.md", f"{SQL}/test_connectors.py::test_socket_to_print", "Reads"),
        Yes("swift/connectors.md", f"{CONNECTORS}/test_socket.py", "Reads")),
    "Your own connector": (
        Yes("pyspark/python-functions.md", f"{STORES}/test_data_sources.py::test_readers_and_writers_behave_as_in_spark"),
        NO,
        NO,
        Yes("swift/connectors.md", "MillraceConnectorsTests/ConnectorGuideTests.swift")),
}

INTRODUCTION = """\
# Features by API

`make docs` generates this page from the table in `.ci/reference/features.py`.

All four APIs read Kafka topics and run as jobs. The SQL column is for `millrace sql` and submitted SQL scripts; `spark.sql`
belongs to PySpark DataFrames. Each linked cell leads to the page that describes the feature. For a file format or an
external system, "Yes" means reading and writing.

One PySpark program can use both of the first two columns. For example, a DStream can convert each batch with `toDF()` and
write it to a database.
"""


def markdown(cell: Cell) -> str:
    return f"[{cell.text}](../{cell.page})" if isinstance(cell, Yes) else cell


def page() -> str:
    rows = [["Feature", *APIS], ["---"] * (len(APIS) + 1)]
    rows += [[feature, *map(markdown, cells)] for feature, cells in FEATURES.items()]
    return INTRODUCTION + "\n" + "".join(f"| {' | '.join(row)} |\n" for row in rows)


if __name__ == "__main__":
    print(page(), end="")
