"""RDDs, which pyspark-client lacks. Their stages run as queries of the server."""
