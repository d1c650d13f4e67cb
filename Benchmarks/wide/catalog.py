"""Registers all workloads."""
from Benchmarks.wide import batches, dstreams, learning, rdds, scripts, streams
from Benchmarks.wide.workload import WORKLOADS

__all__ = ["WORKLOADS", "batches", "dstreams", "learning", "rdds", "scripts", "streams"]
