"""The code rules of docs/contributing/architecture.md that a program can check."""
import re
from collections import defaultdict

from source_tree import ROOT, directories_of, matching_lines, module_of, swift_files, targets


def test_a_target_imports_only_earlier_targets_that_its_row_names():
    names = [target["name"] for target in targets()]
    assert {"Storage", "millrace"} <= set(names)
    faults = []
    for index, target in enumerate(targets()):
        if not target["path"].startswith("Sources/"):
            continue
        allowed = {dependency["byName"][0] for dependency in target["dependencies"]}
        faults += [f"{target['name']} depends on {name}, which is in a later row" for name in allowed - set(names[:index])]
        for path, lines in sum(map(swift_files, directories_of(target)), []):
            imported = {match[1] for line in lines if (match := re.match(r"(?:@?\w+ )*import (?:struct |enum )?(\w+)", line))}
            faults += [f"{path} imports {name}, which its row does not name" for name in imported & set(names) - allowed]
    assert not faults


def test_every_source_file_belongs_to_a_target():
    directories = tuple(f"{directory}/" for target in targets() for directory in directories_of(target))
    assert not [path for path, _ in swift_files("Sources") if not path.startswith(directories)]


def test_only_tools_import_foundation():
    found = matching_lines(r"^\s*(\w+ )?import Foundation")
    assert not [place for place in found if module_of(place) != "CLI" and not place.startswith("Sources/Plugins/")]


def long_functions(lines):
    """Yield the first line number and the length of each function that has more than 70 lines."""
    start = None
    for number, line in enumerate(lines):
        indent = len(line) - len(line.lstrip(" "))
        if start is None:
            if ("func" in line or "init" in line) and re.search(r"^\s*[\w@() ]*\b(func|init)\b.*[{(,]$", line):
                start = number, indent
        elif line[indent:].startswith(")") and indent == start[1] and "{" not in line + lines[number + 1]:
            # A requirement of a protocol has no body.
            start = None
        elif line[indent:].startswith("}") and indent == start[1]:
            if number - start[0] + 1 > 70:
                yield start[0] + 1, number - start[0] + 1
            start = None


def test_long_functions_are_detected():
    def function(length):
        return ["    func f() {"] + ["        g()"] * (length - 2) + ["    }"]

    assert list(long_functions(function(70) + function(71))) == [(71, 71)]


def is_unbreakable(line):
    return '"""' in line or "https://" in line or re.search(r'^\s*[+("]*[^" ]{80,}[",)]*$', line)


def test_files_functions_and_lines_stay_short():
    faults = []
    for path, lines in swift_files("Sources") + swift_files("Tests"):
        if len(lines) > 801:
            faults.append(f"{path} has {len(lines)} lines; at most 800")
        faults += [f"{path}:{number} has {len(line)} columns; at most 100"
                   for number, line in enumerate(lines, 1) if len(line) > 100 and not is_unbreakable(line)]
        faults += [f"{path}:{number}: the function has {length} lines; at most 70" for number, length in long_functions(lines)]
    assert not faults


def test_no_type_of_the_broker_is_in_more_than_five_files():
    files = defaultdict(set)
    for path, lines in swift_files("Sources/Broker/Broker"):
        for line in lines:
            if match := re.match(r"(?:(?:package|private|fileprivate|final) )*(?:extension|struct|class|enum) (\w+)", line):
                files[match[1]].add(path)
    assert files
    assert not {name: paths for name, paths in files.items() if len(paths) > 5}


def test_code_does_not_trap_on_outside_input():
    assert not matching_lines(r"try!|as!", code_only=True)
    assert not [place for place in matching_lines(r"fatalError\(", code_only=True) if module_of(place) != "CLI"]


def test_only_the_network_has_unchecked_sendable_types():
    found = matching_lines("@unchecked Sendable", code_only=True)
    assert not [place for place in found if module_of(place) not in ("MillraceNet", "MillraceHTTP")]


def test_no_work_is_left_in_comments():
    # `XXX` in backticks is a time pattern.
    assert not matching_lines(r"\b(TODO|FIXME|XXX(?!`)|HACK)\b")


def test_state_machines_use_no_system_clock_or_generator():
    """Their behavior must follow from their inputs and a seed."""
    machines = {"Raft", "Metadata", "Replication", "Coordinators", "MillraceClientCore", "Settings", "Broker", "Storage",
                "MillraceRecords"}
    assert machines <= {target["name"] for target in targets()}
    found = matching_lines(r"SystemRandomNumberGenerator|clock_gettime|\btime\(nil|ContinuousClock"
                           r"|\.random\(in: [^,]*\)|\.shuffled\(\)|\.randomElement\(\)")
    assert not [place for place in found if module_of(place) in machines]


def test_every_type_has_a_doc_comment():
    modifier = r"(?:package|public|internal|fileprivate|private|final|indirect|@\w+)"
    declaration = re.compile(rf"(?:{modifier} )*(?:struct|class|enum|protocol|actor) \w+")
    faults = []
    for path, lines in swift_files("Sources"):
        above = ""
        for number, line in enumerate(lines, 1):
            if declaration.match(line) and not above.startswith("///"):
                faults.append(f"{path}:{number}")
            if not line.startswith("@"):
                above = line
    assert not faults


def test_no_file_names_a_path_of_one_machine():
    pattern = re.compile(rb"""(?:^|[\s"'(=])/(?:work|root|home)/|\.\./shared\b""")
    suffixes = {".swift", ".md", ".py", ".sh", ".c", ".h", ".java", ".properties"}
    directories = ["Sources", "Tests", "docs", "deploy", "Benchmarks"]
    files = [path for directory in directories for path in (ROOT / directory).rglob("*") if path.suffix in suffixes]
    assert not [path for path in files if path.is_file() and pattern.search(path.read_bytes())]
