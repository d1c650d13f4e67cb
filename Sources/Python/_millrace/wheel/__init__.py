"""The ways to start PySpark that the wheel adds. The wheel installs a copy of this package for them."""
