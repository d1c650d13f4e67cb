"""`millrace sql`, compared with DuckDB and with models in Python."""
import pytest
from harness import soak


def test_aggregates_and_windows_match_models(script):
    script("sql_aggregates.py", environment="connectors", timeout=300)


@pytest.mark.slow
def test_results_that_exceed_the_work_budget(script):
    script("sql_aggregates.py", "--large", environment="connectors", timeout=600)


def test_bounded_results_do_not_depend_on_lanes_or_memory(script):
    script("sql_lanes.py", environment="connectors", timeout=300)


def test_binding_of_names_groups_and_subqueries(script):
    script("sql_binding.py", environment="connectors")


def test_functions_match_duckdb_and_python(script):
    script("sql_functions.py", environment="connectors", timeout=300)


def test_nexmark_queries_give_the_rows_of_duckdb(script):
    script("sql_nexmark.py", environment="connectors", timeout=300)


def test_plans_show_rewrites_refusals_and_warnings(script):
    script("sql_plans.py", environment="connectors")


def test_generated_queries_give_the_rows_of_duckdb(script):
    script("sql_differential.py", "--queries", "80", environment="connectors", timeout=600)


@pytest.mark.soak
def test_more_generated_queries(script):
    script("sql_differential.py", "--first", "80", "--queries", "1000000", "--seconds", soak.seconds(),
           environment="connectors", timeout=soak.seconds() + 600)


def test_lookup_and_temporal_joins_find_the_right_rows(script):
    script("sql_joins.py", environment="connectors")


def test_connectors_read_and_write_topics_files_sockets_and_dashboards(script):
    script("sql_connectors.py", environment="connectors", timeout=300)


@pytest.mark.slow
def test_connectors_work_with_services_jobs_and_damaged_records(script):
    script("sql_connectors.py", "--services", environment="connectors", timeout=300)


def test_ordinary_files_give_the_right_rows_or_name_the_cause(script):
    script("sql_ordinary_files.py", environment="connectors", timeout=300)


def test_jobs_warn_wait_or_refuse_instead_of_giving_wrong_results(script):
    script("sql_job_guards.py", environment="connectors", timeout=300)


def test_shell_runs_scripts_follow_mode_and_the_prompt(script):
    script("sql_shell.py", environment="connectors")


def test_python_functions_return_values_and_report_failures(script):
    script("sql_python.py", environment="analytics")


def test_job_is_exactly_once_through_a_kill_and_an_upgrade(script):
    script("sql_job.py", environment="connectors", timeout=300)


def test_example_scores_payments_like_scikit_learn(script):
    script("sql_model.py", environment="analytics", timeout=300)
