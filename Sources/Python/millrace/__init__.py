"""Millrace, a Kafka-compatible log and stream processor. `millrace.testing` starts clusters for tests."""
