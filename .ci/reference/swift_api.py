"""Print docs/reference/swift-api.md from the documentation comments in Sources/. `make docs` runs this script.

It needs no build. It finds the type of a member by indentation, which `swift format` enforces.
"""
import re
import tomllib
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# The modules that a product exports in addition to its own.
EXPORTS = {
    "Millrace": ["MillraceStreams", "MillraceConnectors", "MillraceFormats", "MillraceRuntime", "MillraceBase"],
    "MillraceClient": ["MillraceClientIO", "MillraceClientCore", "MillraceAuth", "MillraceRecords"],
}
# The requirements of standard protocols, which say nothing about Millrace.
CONFORMANCE = re.compile(
    r"init\((from decoder|\w+Literal \w+):|func (encode\(to|hash\(into|makeIterator|next\(\)|[=<]=? )"
    r"|var (description|customMirror):")
ATTRIBUTES = re.compile(r"@\w+(\([^)]*\))?\s*")
TYPE = re.compile(r"(?:[a-z]+ )*?(struct|class|enum|protocol|actor|extension|typealias) ([\w.]+)")
REQUIREMENT = re.compile(r"(static |mutating )*(func|var|init|subscript|associatedtype)\b")
INTRODUCTION = """# Swift API

`make docs` generates this page from the documentation comments in `Sources/`.

It lists the public declarations of each library, with the first sentences of their comments. Each type links to its source,
which has the whole comments. [Swift jobs](../swift/jobs.md), [Connectors in Swift](../swift/connectors.md) and
[Swift client](../swift/client.md) have examples.
"""


@dataclass
class Declaration:
    code: str
    comment: list[str]
    indent: int


@dataclass
class Section:
    """A type with the members that one product adds to it."""
    head: Declaration | None = None
    files: list[Path] = field(default_factory=list)
    # The comment of each signature.
    members: dict[str, list[str]] = field(default_factory=dict)


def products() -> list[str]:
    optional = re.findall(r'let optionalProducts = "(.*)"', (ROOT / "Package.swift").read_text())
    return ["Millrace", *optional[0].split()]


def head_of(code: str) -> str | None:
    """The declaration without its body, or None if it continues on the next line."""
    depth = 0
    for token in re.finditer(r'"(?:\\.|[^"\\])*"|//|[()\[\]{]', code):
        if depth == 0 and token[0] in ("{", "//"):
            return code[:token.start()].rstrip(" =")
        depth += (token[0] in "([") - (token[0] in ")]")
    return code if depth == 0 and not code.endswith((",", "=", "<", ":")) else None


def declarations(text: str) -> Iterator[Declaration]:
    """Each line that starts a type or that may start a member, joined with its continuation."""
    text = re.sub(r'(?s)""".*?"""', '""', text)
    text = re.sub(r"@available\(\s*\*, unavailable,\s*[^@]*?\"\s*\)", "@unavailable", text)
    text = re.sub(r"\n +(->|throws|async|where)(?=\W)", r" \1", text)
    text = re.sub(r"(?m)^( *)(public enum [^{\n]*\{) (case .*) \}$", r"\1\2\n\1    \3", text)
    lines = iter(text.splitlines())
    comment: list[str] = []
    is_unavailable = False
    for line in lines:
        code = line.strip()
        if code.startswith("///"):
            comment.append(code[4:])
            continue
        is_unavailable |= code.startswith("@unavailable")
        while attribute := ATTRIBUTES.match(code):
            code = code[attribute.end():]
        if not code or code.startswith("//"):
            continue
        if TYPE.match(code) or REQUIREMENT.match(code) or code.startswith(("public ", "case ", "indirect case ")):
            while (head := head_of(code)) is None:
                more = next(lines).strip()
                code += more if code.endswith(tuple("([<")) or more.startswith(tuple(")]>")) else f" {more}"
            if not is_unavailable:
                yield Declaration(head, comment, len(line) - len(line.lstrip()))
        comment, is_unavailable = [], False


def collect(path: Path, sections: dict[str, Section]) -> None:
    scopes: list[tuple[Declaration, str]] = []
    for found in declarations(path.read_text()):
        while scopes and scopes[-1][0].indent >= found.indent:
            scopes.pop()
        outer, owner = scopes[-1] if scopes else (Declaration("", [], -4), "")
        is_public = found.code.startswith("public ")
        if (kind := TYPE.match(found.code)) and not (owner and kind[1] == "typealias"):
            owner = f"{owner}.{kind[2]}".lstrip(".")
            scopes.append((found, owner))
            if not is_public:
                continue
            sections.setdefault(owner, Section()).head = found
        else:
            is_implicit = outer.code.startswith("public ") and found.indent == outer.indent + 4 and (
                " protocol " in outer.code or " enum " in outer.code and "case " in found.code)
            if not (is_public or is_implicit) or CONFORMANCE.search(found.code) or " import " in found.code:
                continue
            constraint = outer.code.partition(" where ")[2] if outer.code.startswith("extension") else ""
            owner = owner or "Functions"
            # A protocol's requirement precedes its default implementation.
            members = sections.setdefault(owner, Section()).members
            members.setdefault(signature(found.code) + (f", if `{constraint}`" if constraint and "~" not in constraint else ""),
                               found.comment)
        if path not in sections[owner].files:
            sections[owner].files.append(path)


def signature(code: str) -> str:
    noise = r"\b(public|final|mutating|convenience|indirect|borrowing|consuming|func) |\w+\(set\) |@\w+(\([^)]*\))? |`"
    return f"`{re.sub(noise, '', code)}`"


def sentences(comment: list[str]) -> tuple[str, list[str]]:
    """The first paragraph of a comment, and the description of each parameter."""
    first, *items = re.split(r"\n *- ", "\n" + "\n".join(comment))
    named = [re.fullmatch(r"(?s)(?:Parameter )?([a-z]\w*): (.*)", item.split("\n\n")[0]) for item in items]
    return " ".join(first.split("\n\n")[0].split()), [f"`{item[1]}`: {' '.join(item[2].split())}" for item in named if item]


def render(name: str, section: Section) -> Iterator[str]:
    yield f"\n### {name}\n"
    if section.head:
        yield f"{signature(section.head.code)}\n"
    links = ", ".join(f"[{path.stem}](../../{path.relative_to(ROOT)})" for path in section.files)
    yield f"{sentences(section.head.comment)[0] if section.head else ''} Source: {links}.".lstrip()
    if section.members:
        yield ""
    for member, comment in section.members.items():
        summary, parameters = sentences(comment)
        yield f"- {member}: {summary}" if summary else f"- {member}"
        yield from (f"    - {parameter}" for parameter in parameters)


def page() -> Iterator[str]:
    yield INTRODUCTION
    yield "Libraries: " + ", ".join(f"[{product}](#{product.lower()})" for product in products()) + "."
    for product in products():
        sections: dict[str, Section] = {}
        for module in [product, *EXPORTS.get(product, [])]:
            directory, = ROOT.glob(f"Sources/*/{module}")
            for path in sorted(directory.rglob("*.swift")):
                collect(path, sections)
        yield f"\n## {product}"
        used = {word for section in sections.values() for member in section.members for word in re.findall(r"\w+", member)}
        for name in sorted(sections, key=str.lower):
            # The other types are public only because inlinable code uses them.
            if sections[name].members or name in used:
                yield from render(name, sections[name])


def reworded(text: str) -> str:
    path = ROOT / ".ci/reference/descriptions/swift-wording.toml"
    for passage, replacement in tomllib.loads(path.read_text()).items():
        if passage not in text:
            raise SystemExit(f"{path.name}: no comment has the passage '{passage}'; remove its entry")
        text = text.replace(passage, replacement)
    return text


if __name__ == "__main__":
    print(reworded("\n".join(page())))
