"""What earlier releases have stored stays readable. Release 0.3 wrote the pickle."""
import pickle

import pytest

from _millrace.functions.values import BadValue
from _millrace.migrations import views
from _millrace.sql import flink
from _millrace.sql.state import AccumulatorUnpickler

ACCUMULATOR = (b"\x80\x04\x95J\x00\x00\x00\x00\x00\x00\x00}\x94(\x8c\x04kind\x94\x8c\rsql_udf_flink\x94\x8c\x08DataType\x94\x93"
               b"\x94)\x81\x94}\x94\x8c\x04text\x94\x8c\x06BIGINT\x94sb\x8c\x05total\x94K(u.")


def test_a_stored_accumulator_loads_also_after_it_is_stored_again():
    class Aggregate:
        state_packages = ["sql_udf_flink"]

    loaded = AccumulatorUnpickler(ACCUMULATOR, Aggregate()).load()
    for accumulator in (loaded, AccumulatorUnpickler(pickle.dumps(loaded), Aggregate()).load()):
        assert type(accumulator["kind"]) is flink.DataType and (str(accumulator["kind"]), accumulator["total"]) == ("BIGINT", 40)
    with pytest.raises(BadValue, match="sql_udf_flink.DataType, which is not plain data"):
        AccumulatorUnpickler(ACCUMULATOR, object()).load()
    with pytest.raises(BadValue, match="functions.values.BadValue, which is not plain data"):
        AccumulatorUnpickler(pickle.dumps(BadValue()), Aggregate()).load()


@pytest.mark.parametrize("option, clause", [
    ('{"versionAsOf": "1"}', "VERSION AS OF '1'"),
    ('{"versionAsOf": "it\'s \\u0024{a}"}', r"VERSION AS OF 'it\'s \u0024{a}'"),
    ('{"timestampAsOf": "2026-01-02 03:04:05"}', "TIMESTAMP AS OF '2026-01-02 03:04:05'"),
])
def test_a_stored_view_gets_its_clause_back(option, clause):
    assert views.migrated(f"SELECT * FROM `d`.`t`.`@options{option}` AS `t`") == f"SELECT * FROM `d`.`t` {clause} AS `t`"


def test_a_script_imports_pyflink(worker, tmp_path):
    (tmp_path / "udf.py").write_text(
        "import pyflink.common, pyflink.table.types\n"
        "from pyflink.table import AggregateFunction, DataTypes\n"
        "from pyflink.table.udf import udaf, udf, udtf\n"
        "double = udf(lambda n: 2 * n, result_type=DataTypes.BIGINT())\n")
    assert worker("sql", ".").send(b"Ludf.double") == b"Sscalar 1 nullable ANY 1 f0 BIGINT\0udf.py"
