"""The benchmark suites. Benchmarks/run lists and starts them."""
