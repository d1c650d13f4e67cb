"""Runs the Python functions of SQL scripts. It requires only the standard library."""
