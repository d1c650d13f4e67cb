# millrace: the argument of `python -c`. It reads the archive that PythonPackage.swift describes.
import sys

if sys.version_info < (3, 9):
    sys.exit("millrace: Python 3.9 or later is required")
# The working directory must not hide standard modules.
sys.path[:] = filter(None, sys.path)
with open(int(sys.argv.pop(1)), "rb") as archive:
    parts = archive.read().split(b"\0")
index = parts.index(b"importer.py")
importer = type(sys)("_millrace.importer")
exec(compile(parts[index + 1], parts[0] + b"/importer.py", "exec"), vars(importer))
importer.start(parts)
