"""Avro, Protobuf and JSON Schema records in SQL, jobs and the commands."""


def test_records_are_exchanged_with_confluents_serializers(script):
    script("schema_formats.py", timeout=400)


def test_jobs_survive_a_schema_change_an_outage_and_a_kill(script):
    script("schema_jobs.py", timeout=400)
