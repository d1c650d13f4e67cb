"""The security suite. Its entry point is __main__.py."""
