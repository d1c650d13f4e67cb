"""The workloads of Benchmarks/partition-growth."""
