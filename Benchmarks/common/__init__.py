"""The code that several suites share."""
