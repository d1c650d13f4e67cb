"""Calls pickled functions with a session of the unpatched client, for test_serve.py. The argument is a descriptor."""
import atexit
import contextlib
import os
import sys
import traceback
from multiprocessing.connection import Connection

from pyspark.sql import SparkSession

connection = Connection(int(sys.argv[1]))
with contextlib.suppress(EOFError):
    while True:
        function, arguments = connection.recv()
        spark = SparkSession.builder.config("spark.sql.shuffle.partitions", 4).getOrCreate()
        try:
            function(spark, **arguments)
            connection.send(None)
        except BaseException:
            connection.send(traceback.format_exc())
        spark.stop()

# The exit handlers of the open sessions still call the server. The interpreter's last collection is skipped, because
# SparkSession.__del__ can wait there forever for a lock that a stopped gRPC thread holds.
atexit._run_exitfuncs()
os._exit(0)
