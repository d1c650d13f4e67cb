"""Reads and batch writes of Iceberg tables, on pyiceberg. MillraceIceberg, in Swift, writes streams to the same tables."""
