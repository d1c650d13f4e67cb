"""The client settings that `millrace doctor` prints, on the hosts of deploy/lab."""
import pytest


@pytest.mark.slow
@pytest.mark.alone
@pytest.mark.needs("lab", "java")
def test_printed_client_settings_recover_from_a_power_cut(script):
    script("client_settings.py", timeout=900, private_host=True)
