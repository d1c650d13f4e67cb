"""Runs PySpark programs and their functions."""
