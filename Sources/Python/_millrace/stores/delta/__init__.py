"""Delta Lake tables, with the deltalake library."""
