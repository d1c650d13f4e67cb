"""Shared by the processes that run the functions of SQL and of PySpark. It requires only the standard library."""
