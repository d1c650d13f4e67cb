"""Swift packages outside this one: the manual's examples, `millrace job new`, and a job written for an earlier release."""
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from harness import ROOT
from harness.markdown import code_blocks

# The tests share one build directory and one copy of the sources, so the library is compiled once.
SCRATCH = ROOT / ".build/guide"
BROKER_NAMES = ["Storage", "Raft", "Server"]
EXAMPLES = ROOT / "Examples/Swift"
SHOP_MANIFEST = """// swift-tools-version: 6.2
import PackageDescription

let package = Package(
    name: "shop",
    dependencies: [.package(path: "../millrace")],
    targets: [
        .target(name: "Storage"),
        .target(name: "Raft"),
        .target(name: "Server"),
        .executableTarget(
            name: "Shop",
            dependencies: [
                "Storage", "Raft", "Server", .product(name: "MillraceClient", package: "millrace"),
            ]),
    ])
"""


def blocks(page, label):
    return [code for found, code in code_blocks((ROOT / "docs" / page).read_text()) if found == label]


def write(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


@pytest.fixture(scope="module")
def library(shared_directory):
    """The sources as the Debian package installs them. `shared_directory` makes their tests run in this file's order."""
    path = ROOT / ".build/library/millrace"
    subprocess.run([ROOT / "deploy/sources", path], check=True, timeout=1800)
    return path


@pytest.fixture
def swift(run):
    def swift(verb, package, *arguments):
        result = run("swift", verb, "--package-path", package, "--scratch-path", SCRATCH, "-debug-info-format", "none",
                     *arguments, timeout=2400)
        return result.stdout

    return swift


@pytest.fixture
def plan_build(run):
    """Resolve a package and plan its build without compiling it."""
    return lambda package, **options: run(
        "swift", "build", "--package-path", package, "--print-manifest-job-graph", timeout=1200, **options).stdout


def page_examples():
    """Each example is in its own function, because they use the same names."""
    shown = blocks("swift/jobs.md", "swift") + blocks("swift/jobs.md", "swift parameters")
    types = blocks("swift/connectors.md", "swift types")
    assert len(shown) > 1 and types
    functions = [f"func example{number}(_ job: Job) throws {{\n{code}}}\n" for number, code in enumerate(shown)]
    return "\n".join(["import Millrace", *types, *functions])


def client_program():
    """The examples of the page form one program, which then calls those of Examples/."""
    return "".join(blocks("swift/client.md", "swift")) + "try await readPartition(client, reading)\ntry await readQueue(client)\n"


def add_products(manifest, names):
    """Add products to the job's target, as the comment in its manifest suggests."""
    text = manifest.read_text()
    product = re.search(r'\[(\.product\(name: "Millrace", .*)\]\),', text)[1]
    for name in names:
        assert f"//   {name} " in text
    manifest.write_text(text.replace(product, ", ".join([product, *(product.replace('"Millrace"', f'"{n}"') for n in names)])))


@pytest.fixture
def new_job(millrace, directory, library, run):
    run(millrace, "job", "new", "top-words", "--source", library, cwd=directory)
    return directory / "top-words"


def add_examples(package):
    write(package / "Sources/TopWords/Examples.swift", page_examples())
    assert len(files := list(EXAMPLES.glob("*.swift"))) > 8
    for path in files:
        shutil.copy(path, package / "Sources/TopWords")
    write(package / "Sources/TopWords/TopRoutes.swift", "".join(blocks("swift/jobs.md", "swift job")))


@pytest.mark.core
@pytest.mark.needs("products")
def test_new_job_and_the_examples_of_the_manual_have_valid_types(millrace, directory, run):
    """Uses the modules that the product's build has left."""
    build = Path(os.environ.get("MILLRACE_BUILD") or millrace.parent).resolve()
    run(millrace, "job", "new", "top-words", "--source", ROOT, cwd=directory)
    add_examples(directory / "top-words")
    write(directory / "top-words/Sources/TopWords/LoadOrders.swift", "".join(blocks("swift/connectors.md", "swift job")))
    maps = [*ROOT.glob("Sources/C/*/module.modulemap"), *build.glob("CMillrace*.build/module.modulemap")]
    run("swiftc", "-typecheck", "-wmo", "-swift-version", "6", "-module-name", "TopWords", "-I", build / "Modules",
        "-module-cache-path", build / "ModuleCache", *(word for path in maps for word in ("-Xcc", f"-fmodule-map-file={path}")),
        *directory.glob("top-words/Sources/TopWords/*.swift"), timeout=600)


@pytest.mark.slow
@pytest.mark.compiles
def test_new_job_with_the_examples_of_the_manual(new_job, swift, run):
    add_examples(new_job)
    write(new_job / "Tests/TopWordsTests/GuideTests.swift",
          "import Millrace\nimport MillraceTestKit\nimport Testing\n@testable import TopWords\n"
          + "".join(blocks("swift/jobs.md", "swift test")))
    add_products(new_job / "Package.swift", ["MillraceML", "MillraceGraph"])
    assert "2 tests" in swift("test", new_job)
    assert "countByValue" in run(SCRATCH / "debug/TopWords", "plan").stdout
    linked = run("ldd", SCRATCH / "debug/TopWords").stdout
    assert "libc.so" in linked and not re.search(r"libpq\.|libsqlite3\.|libcurl", linked)


def unpack_old_job(run, directory, dependency):
    """The package has the template and every example job of 82ed6a4."""
    run("tar", "-xf", ROOT / "Tests/Fixtures/82ed6a4-job-package.tgz", "-C", directory)
    manifest = directory / "old-job/Package.swift"
    manifest.write_text(manifest.read_text().replace("@DEPENDENCY@", dependency))
    return manifest.parent


@pytest.mark.slow
@pytest.mark.compiles
@pytest.mark.needs("package")
def test_job_package_of_82ed6a4_builds(millrace, directory, library, swift, run):
    """The Debian package has the same sources as `library`, whose modules are compiled already."""
    run(ROOT / "deploy/package", millrace, directory / "deb", timeout=600)
    run("dpkg-deb", "--extract", next((directory / "deb").glob("*.deb")), directory / "installed")
    for name in ("Package.swift", "Sources"):
        run("diff", "-r", library / name, directory / "installed/usr/share/millrace" / name)

    package = unpack_old_job(run, directory, f'.package(name: "millrace", path: "{library}")')
    assert "1 test" in swift("test", package)
    assert "countByValue" in run(SCRATCH / "debug/OldJob", "plan").stdout


@pytest.mark.slow
@pytest.mark.compiles
def test_job_is_recompiled_when_a_record_of_the_library_grows(new_job, library, swift):
    """Code that was compiled for the old size would read wrong values. This test edits `library`, so it is the last job."""
    assert "1 test" in swift("test", new_job)
    head = "public struct RawRecord {\n"
    file, = (path for path in library.rglob("*.swift") if head in path.read_text())
    file.write_text(file.read_text().replace(head, f"{head}    @usableFromInline package var added: (Int64, Int64) = (0, 0)\n"))
    assert "1 test" in swift("test", new_job)


@pytest.mark.slow
@pytest.mark.compiles
def test_swift_client_guide(cluster, library, swift):
    """The package's targets have the names of the broker's."""
    # Through another path to the library, its modules would be compiled again.
    shop = library.with_name("shop")
    shutil.rmtree(shop, ignore_errors=True)
    write(shop / "Package.swift", SHOP_MANIFEST)
    for name in BROKER_NAMES:
        write(shop / f"Sources/{name}/Room.swift", f"public struct {name}Room {{}}\n")
    program = "".join(f"import {name}\n" for name in BROKER_NAMES) + client_program()
    shutil.copytree(EXAMPLES / "Client", shop / "Sources/Shop")
    node = cluster(tls=True)
    write(shop / "Sources/Shop/main.swift", program.replace("localhost:9093", node.bootstrap).replace("ca.pem", node.ca))
    assert swift("run", shop, "Shop").endswith("order 0 of orders\nparcel: two apples\n")


@pytest.mark.compiles
@pytest.mark.slow
def test_package_that_depends_on_the_repository_may_use_the_names_of_the_broker(directory, plan_build):
    for name in BROKER_NAMES:
        write(directory / f"Sources/{name}/Room.swift", f"public struct {name}Room {{}}\n")
    client = f'.product(name: "MillraceClient", package: "{ROOT.name}")'
    targets = ", ".join(f'.target(name: "{name}", dependencies: [{client}])' for name in BROKER_NAMES)
    write(directory / "Package.swift", "// swift-tools-version: 6.2\nimport PackageDescription\n"
          f'let package = Package(name: "shop", dependencies: [.package(path: "{ROOT}")], targets: [{targets}])\n')
    assert "Room.swift" in plan_build(directory)


@pytest.fixture
def repository(directory, run):
    """A Git repository with the manifest and all sources, tagged as a release."""
    path = directory / "millrace.git"
    shutil.copytree(ROOT / "Sources", path / "Sources")
    shutil.copy(ROOT / "Package.swift", path)
    run("sh", "-ec", "git init -q -b main; git add .; git -c user.name=test -c user.email=test@example.com commit -qm test;"
        "git tag 0.3.0", cwd=path)
    return path


@pytest.mark.slow
@pytest.mark.compiles
def test_new_job_resolves_millrace_from_a_git_url_or_a_moved_directory(millrace, directory, repository, run, plan_build):
    run(millrace, "job", "new", "from-git", "--source", f"file://{repository}", cwd=directory)
    assert "StreamJob.swift" in plan_build(directory / "from-git")
    run(millrace, "job", "new", "from-directory", "--source", repository.name, cwd=directory)
    moved = repository.rename(directory / "moved")
    assert "StreamJob.swift" in plan_build(directory / "from-directory", env={"MILLRACE_SOURCE": str(moved)})


@pytest.mark.slow
@pytest.mark.compiles
def test_job_package_of_82ed6a4_resolves_millrace_from_a_git_url(directory, repository, run, plan_build):
    """SwiftPM refuses unsafe flags in the products of a versioned dependency when it plans the build."""
    package = unpack_old_job(run, directory, f'.package(url: "file://{repository}", from: "0.3.0")')
    assert "StreamJob.swift" in plan_build(package)


@pytest.mark.parametrize("name", ["1st", "a b", "../a", "job", ""])
def test_invalid_job_name_is_refused(millrace, directory, run, name):
    assert run(millrace, "job", "new", name, status=None, cwd=directory).returncode in (2, 64)
