"""The workloads of Benchmarks/stream."""
