"""The partition-growth suite. Its entry point is __main__.py."""
