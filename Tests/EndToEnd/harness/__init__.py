"""What the end-to-end tests and the benchmarks share. Tests/EndToEnd must be on PYTHONPATH."""
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
FAULTS_SOURCE = str(Path(__file__).with_name("faults.c"))
