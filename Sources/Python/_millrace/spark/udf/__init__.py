"""Runs the pickled functions of a Spark session."""
