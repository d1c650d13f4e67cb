"""The test runner behind `make test`, `make check`, `make test-slow` and `make soak`."""
