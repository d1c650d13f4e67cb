"""Makes the wheels and zip files of a script or a program importable."""
import os

from _millrace.functions.values import BadValue

MAX_ARCHIVE_BYTES = 4 << 30


def has_native_code(path: str) -> bool:
    """Whether this is a wheel or a zip file that Python cannot import from."""
    import zipfile

    if not zipfile.is_zipfile(path):
        return False
    with zipfile.ZipFile(path) as contents:
        return any(name.endswith(".so") for name in contents.namelist())


def unpack(archive: str) -> str:
    """Extract a wheel or a zip file into the user's cache, because native code and data files require real paths."""
    import hashlib
    import shutil
    import tempfile
    import zipfile

    digest = hashlib.sha256()
    with open(archive, "rb") as file:
        while block := file.read(1 << 20):
            digest.update(block)
    cache = os.path.join(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "millrace", "wheels")
    target = os.path.join(cache, digest.hexdigest())
    if os.path.isdir(target):
        return target
    os.makedirs(cache, mode=0o700, exist_ok=True)
    partial = tempfile.mkdtemp(dir=cache)
    try:
        with zipfile.ZipFile(archive) as contents:
            if sum(entry.file_size for entry in contents.infolist()) > MAX_ARCHIVE_BYTES:
                raise zipfile.BadZipFile("its contents exceed 4 GiB")
            contents.extractall(partial)
        os.rename(partial, target)
    except (OSError, zipfile.BadZipFile) as error:
        # Another lane may have been faster.
        if not os.path.isdir(target):
            raise BadValue(f"cannot unpack {archive}: {error}") from None
    finally:
        shutil.rmtree(partial, ignore_errors=True)
    return target
