"""The parts of Benchmarks/security."""
