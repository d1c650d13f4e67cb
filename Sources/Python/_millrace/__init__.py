"""The Python code that millrace-sql embeds, and of which the wheel installs a copy.

It is private: users import the wheel's package `millrace`.
A process imports only the modules of its role, so every `__init__.py` stays empty. The code runs on Python 3.9.

PYTEST_DONT_REWRITE: without this word, pytest warns if the package was imported before it started.
"""
