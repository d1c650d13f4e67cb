"""The full pyspark package, which has the examples and the doctests that the client lacks."""
from harness import ROOT

FULL = ROOT / ".venv/pyspark"
# A short run of Spark takes much less CPU time without the optimizing compiler and the bytecode verifier.
QUICK_JVM = {"JAVA_TOOL_OPTIONS": "-XX:TieredStopAtLevel=1 -XX:ReservedCodeCacheSize=200m -XX:+UseSerialGC -Xverify:none"}


def installed(path):
    """The path of a file or directory in the package."""
    found = list(FULL.glob(f"lib/*/site-packages/pyspark/{path}"))
    assert found, f"{FULL} has no pyspark/{path}; run .ci/deps pyspark"
    return found[0]
