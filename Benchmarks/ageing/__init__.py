"""The ageing suite. Its entry point is __main__.py."""
