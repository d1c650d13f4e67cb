# The PYTHONSTARTUP file of the `pyspark` command.
from _millrace.wheel.launchers import start_shell

start_shell(globals())
del start_shell
