"""Logins, ACLs, quotas, keys and the links between nodes."""
import pytest


def test_mechanisms_accept_good_and_reject_bad_credentials(script):
    script("logins.py")


@pytest.mark.slow
@pytest.mark.needs("java")
def test_every_client_logs_in_with_every_mechanism(script):
    script("logins.py", "--all", timeout=600)


def test_clients_are_throttled_and_metrics_name_them(script):
    script("quotas.py")


@pytest.mark.needs("java")
def test_stores_of_openssl_and_keytool_are_read_checked_and_renewed(script):
    script("key_formats.py")


@pytest.mark.core
def test_links_require_the_certificates_of_the_cluster(script):
    script("links.py", timeout=240)
