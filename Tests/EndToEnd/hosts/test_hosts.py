"""Clusters on the hosts of deploy/lab, and the files and packages that install them."""
import random

import pytest
from harness import soak


@pytest.mark.needs("lab")
def test_operations_pages_lead_to_a_cluster_that_survives(script):
    script("operations_page.py", timeout=600, private_host=True)


@pytest.mark.slow
@pytest.mark.needs("lab", "root")
def test_deployment_guide_loses_and_duplicates_nothing(script):
    script("deploy_guide.py", timeout=2400, private_host=True)


@pytest.mark.slow
@pytest.mark.needs("lab")
def test_three_host_tutorial_counts_each_order_once(script):
    script("three_hosts_tutorial.py", timeout=900, private_host=True)


@pytest.mark.slow
@pytest.mark.needs("lab", "root")
def test_deployment_refuses_bad_hosts_and_survives_interruptions(script):
    script("deploy_faults.py", timeout=900, private_host=True)


@pytest.mark.slow
@pytest.mark.needs("lab")
def test_host_faults_are_survived_as_documented(script):
    script("hosts_faults.py", timeout=300, private_host=True)


@pytest.mark.slow
@pytest.mark.needs("lab")
def test_maintenance_page_works_as_written(script):
    script("maintenance_page.py", timeout=1200, private_host=True)


@pytest.mark.slow
@pytest.mark.needs("lab", "root")
def test_google_cloud_script_installs_a_cluster(script):
    script("google_cloud.py", timeout=1200, private_host=True)


@pytest.mark.slow
@pytest.mark.needs("lab")
def test_open_cluster_is_secured_under_load(script):
    script("secure_migration.py", timeout=900, private_host=True)


@pytest.mark.slow
@pytest.mark.needs("lab")
def test_words_are_counted_once_while_worker_hosts_fail(script):
    script("hosts_workers.py", timeout=900, private_host=True)


@pytest.mark.soak
@pytest.mark.needs("lab")
def test_random_host_faults(script):
    script("hosts_soak.py", "--seed", random.randint(1, 1_000_000), "--seconds", soak.seconds(), timeout=soak.seconds() + 600,
           private_host=True)


@pytest.mark.needs("lint")
def test_cluster_add_and_google_cloud_script_write_correct_files(script):
    script("host_files.py")


@pytest.mark.needs("package")
def test_tar_archive_replaces_no_system_symlink_or_settings(script):
    script("tar_archive.py", timeout=300)


@pytest.mark.needs("package")
def test_wheel_installs_a_fixture_that_leaves_nothing_behind(script):
    script("wheel_fixture.py", timeout=300)


@pytest.mark.slow
@pytest.mark.needs("lab", "root")
def test_wheel_works_in_a_minimal_debian_root(script):
    script("wheel_root.py", timeout=1500, private_host=True)


@pytest.mark.slow
@pytest.mark.needs("lab", "root")
def test_container_files_work_in_a_minimal_debian_root(script):
    script("container_root.py", timeout=1500, private_host=True)


@pytest.mark.needs("lab")
def test_package_removal_stops_the_node_and_dependencies_leave_no_service(script):
    script("hosts_packages.py", timeout=300, private_host=True)
