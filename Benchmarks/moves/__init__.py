"""The sections of Benchmarks/changes."""
