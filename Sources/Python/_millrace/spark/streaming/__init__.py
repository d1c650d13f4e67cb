"""DStreams. PySpark's own dstream.py runs on the classes of this package, which replace the JVM."""
