"""`millrace sql`, compared with DuckDB and with models in Python."""
import pytest
from harness import soak


def test_bounded_results_do_not_depend_on_lanes_or_memory(script):
    script("sql_lanes.py", timeout=300)


def test_binding_of_names_groups_and_subqueries(script):
    script("sql_binding.py")


def test_nexmark_queries_give_the_rows_of_duckdb(script):
    script("sql_nexmark.py", timeout=300)


def test_plans_show_rewrites_refusals_and_warnings(script):
    script("sql_plans.py")


def test_generated_queries_give_the_rows_of_duckdb(script):
    script("sql_differential.py", "--queries", "80", timeout=600)


@pytest.mark.soak
def test_more_generated_queries(script):
    script("sql_differential.py", "--first", "80", "--queries", "1000000", "--seconds", soak.seconds(),
           timeout=soak.seconds() + 600)


def test_jobs_warn_wait_or_refuse_instead_of_giving_wrong_results(script):
    script("sql_job_guards.py", timeout=300)


def test_python_functions_return_values_and_report_failures(script):
    script("sql_python.py")


@pytest.mark.needs("analytics")
def test_example_scores_payments_like_scikit_learn(script):
    script("sql_model.py", timeout=300)
