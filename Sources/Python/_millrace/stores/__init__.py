"""Python data sources, and the stores that are built on them."""
