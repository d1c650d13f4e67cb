"""The test runner behind `make test`, `make test-slow` and `make soak`."""
