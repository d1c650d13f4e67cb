"""Adapts the Spark Connect client to programs that were written for classic PySpark."""
