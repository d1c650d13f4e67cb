"""Unpack the tar archive over a scratch copy of Debian's root layout, in which lib and bin are symlinks."""
import argparse
import pathlib
import subprocess

ROOT = pathlib.Path(__file__).resolve().parents[3]
SYMLINKS = ["bin", "lib", "lib64", "sbin"]


def unpack_over_root(archive, root, *options):
    """Unpack into a new directory with that layout, and check that nothing in it was replaced."""
    for name in SYMLINKS:
        (root / "usr" / name).mkdir(parents=True)
        (root / name).symlink_to(f"usr/{name}")
    settings = root / "etc/millrace/server.properties"
    settings.parent.mkdir(parents=True)
    settings.write_text("node.id=7\n")
    root.chmod(0o700)
    subprocess.run(["tar", "-C", root, *options, "-xzf", archive], check=True)
    for name in SYMLINKS:
        assert (root / name).is_symlink(), f"the archive replaced the {name} symlink"
    assert settings.read_text() == "node.id=7\n", "the archive replaced the settings"
    assert root.stat().st_mode & 0o777 == 0o700, "the archive changed the mode of the target directory"


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--millrace", required=True)
    parser.add_argument("--dir", required=True, type=pathlib.Path)
    options = parser.parse_args()
    subprocess.run([ROOT / "deploy/package", options.millrace, options.dir, "tar"], check=True)
    [archive] = options.dir.glob("*.tar.gz")
    name = archive.name.removesuffix(".tar.gz")

    plain = options.dir / "plain"
    unpack_over_root(archive, plain)
    assert {path.name for path in plain.iterdir()} == {*SYMLINKS, "usr", "etc", name}
    version = subprocess.check_output([plain / name / "usr/bin/millrace", "--version"], text=True)
    assert name.startswith(f"millrace-{version.split()[1]}-linux-"), (name, version)
    for page in (ROOT / "docs").rglob("*.md"):
        assert (plain / name / "usr/share/doc/millrace" / page.relative_to(ROOT)).is_file(), f"{page} is not in the archive"

    stripped = options.dir / "stripped"
    unpack_over_root(archive, stripped, "--strip-components=1")
    for path in ("bin/millrace", "bin/millrace-sql", "lib/systemd/system/millrace.service",
                 "lib/systemd/system/millrace-worker.service", "bin/millrace-registry",
                 "lib/systemd/system/millrace-registry.service"):
        assert (stripped / path).is_file(), f"{path} is missing"
    print("tar archive: ok")


if __name__ == "__main__":
    main()
