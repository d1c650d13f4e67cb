"""The suite of statement_cases.txt, whose steps have the form of those in table_cases.py."""
from harness.recorded import Suite, each
from stores import table_cases

CASES = Suite(__file__, each(table_cases.result), settings=table_cases.CASES.settings, is_setup=lambda case: True)
