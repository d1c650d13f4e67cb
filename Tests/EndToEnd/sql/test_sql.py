"""`millrace sql`, compared with DuckDB and with models in Python."""
import pytest
from harness import soak


@pytest.mark.core
def test_aggregates_and_windows_match_models(script):
    script("sql_aggregates.py", timeout=300)


@pytest.mark.slow
def test_results_that_exceed_the_work_budget(script):
    script("sql_aggregates.py", "--large", timeout=600)


def test_bounded_results_do_not_depend_on_lanes_or_memory(script):
    script("sql_lanes.py", timeout=300)


def test_binding_of_names_groups_and_subqueries(script):
    script("sql_binding.py")


@pytest.mark.core
def test_functions_match_duckdb_and_python(script):
    script("sql_functions.py", timeout=300)


def test_nexmark_queries_give_the_rows_of_duckdb(script):
    script("sql_nexmark.py", timeout=300)


def test_plans_show_rewrites_refusals_and_warnings(script):
    script("sql_plans.py")


def test_generated_queries_give_the_rows_of_duckdb(script):
    script("sql_differential.py", "--queries", "80", timeout=600)


@pytest.mark.soak
def test_more_generated_queries(script):
    script("sql_differential.py", "--first", "80", "--queries", "1000000", "--seconds", soak.seconds(), timeout=soak.seconds() + 600)


@pytest.mark.core
def test_lookup_and_temporal_joins_find_the_right_rows(script):
    script("sql_joins.py")


@pytest.mark.core
def test_connectors_read_and_write_topics_files_sockets_and_dashboards(script):
    script("sql_connectors.py", timeout=300)


@pytest.mark.slow
def test_connectors_work_with_services_jobs_and_damaged_records(script):
    script("sql_connectors.py", "--services", timeout=300)


@pytest.mark.core
def test_ordinary_files_give_the_right_rows_or_name_the_cause(script):
    script("sql_ordinary_files.py", timeout=300)


def test_jobs_warn_wait_or_refuse_instead_of_giving_wrong_results(script):
    script("sql_job_guards.py", timeout=300)


@pytest.mark.core
def test_shell_runs_scripts_follow_mode_and_the_prompt(script):
    script("sql_shell.py")


@pytest.mark.needs("analytics")
def test_python_functions_return_values_and_report_failures(script):
    script("sql_python.py")


@pytest.mark.core
def test_job_is_exactly_once_through_a_kill_and_an_upgrade(script):
    script("sql_job.py", timeout=300)


@pytest.mark.needs("analytics")
def test_example_scores_payments_like_scikit_learn(script):
    script("sql_model.py", timeout=300)
