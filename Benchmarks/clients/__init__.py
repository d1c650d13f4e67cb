"""The measurements of Benchmarks/connections."""
