"""Runs the streaming models of the client's pyspark.mllib on MillraceML."""
