"""The Kafka protocol codec of Tests/Golden, which is not on the import path."""
import importlib.util

from harness import ROOT

_spec = importlib.util.spec_from_file_location("kwire", ROOT / "Tests/Golden/kwire.py")
kwire = importlib.util.module_from_spec(_spec)
_spec.loader.exec_module(kwire)
