"""The formats mongodb and mongo."""
