"""Print the end of docs/reference/connector-options.md: the options that have no `OptionTable`.

`millrace-sql option-reference` prints the beginning.
"""
import re
from collections.abc import Iterator

import described
import layout
from code_text import between, file_text, texts_below

STORES = "Sources/Python/_millrace/stores"
SQL_TABLES = "Sources/SQL/SQLConnectors/Tables"
SPARK_FORMATS = "Sources/Spark/SparkFunctions/Formats/SparkFormatOptions.swift"
SPARK_FILES = "Sources/Spark/SparkConnectors/Files/FileOptions.swift"
COLUMNS = ["Option", "Default", "Meaning"]
READERS = "text|required|choice|flag|number|listed|amount|seconds"
# The values of `SparkFormatOptions.Rule`.
RULES = {
    "locale": "A language tag, such as `de-DE`, for decimals. Only English has the names of months and days.",
    "strayQuotes": "`STOP_AT_DELIMITER`, `STOP_AT_CLOSING_QUOTE`, `SKIP_VALUE` or `RAISE_ERROR`",
    "flag": "`true` or `false`", "text": "A text", "character": "One character", "pattern": "A datetime pattern",
    "zone": "A time zone", "separator": "The separator of fields", "mode": "`PERMISSIVE`, `DROPMALFORMED` or `FAILFAST`",
}


def store(name: str, prefix: str = "") -> Iterator[str]:
    """The options that a Python store reads through `Options`. A placeholder of an f-string becomes a wildcard."""
    file, code = f"options/{name}.toml", "".join(texts_below(f"{STORES}/{name}", ".py"))
    read = re.findall(rf'(?:options|settings)\.(?:{READERS})\(f?"([^"]+)"', code)
    sections = described.read(file)
    described.check(file, sections, (re.sub(r"\{\w+\}", "*", option) for option in read), code)
    for section in sections:
        yield from section.blocks(COLUMNS)
    if refused := sorted(set(re.findall(r'\.refuse\("([^"]+)"', code)) - {name for part in sections for name in part.names}):
        yield f"Refused: {layout.code_list(refused)}."
    if ignored := re.search(r'WITHOUT_EFFECT = """([^"]+)"""', code):
        yield f"Without effect: {layout.code_list(prefix + option for option in ignored[1].split())}."


def sql_formats() -> Iterator[str]:
    """The code reads an option as `prefix + "NAME"`."""
    file = "options/sql-formats.toml"
    code = file_text(f"{SQL_TABLES}/TableOptions+Formats.swift") + file_text(f"{SQL_TABLES}/TableOptions+Registry.swift")
    sections = described.read(file)
    described.check(file, sections, (f"*.{name}{'*' * name.endswith('.')}" for name in re.findall(r'prefix \+ "([^"]+)"', code)))
    for section in sections:
        yield from section.blocks(COLUMNS)


def spark_formats() -> Iterator[str]:
    code, rows = file_text(SPARK_FORMATS), []
    for constant, formats in {"commonRules": "JSON, CSV", "jsonRules": "JSON", "csvRules": "CSV"}.items():
        rules = between(code, f"let {constant}", "\n    ]")
        for names, rule, only in re.findall(r'\("([\w ]+)", \.(\w+)(?:\("([^"]+)"\))?\)', rules):
            # The table of files has the others.
            if rule != "ignored" and names != "encoding charset":
                rows.append([layout.code_list(names.split()), formats, f"Only `{only}`" if only else RULES[rule]])
    yield "## JSON and CSV in PySpark"
    yield "Files and functions such as `from_json` take these options, with Spark's meanings and defaults."
    yield layout.table(["Option", "Formats", "Value"], rows)
    lists = re.findall(r"\[([^]]*)\]", between(file_text(SPARK_FILES), "advice: String)] = [", "\n    ]"))
    refused = re.findall(r'"(\w+)"', " ".join(lists))
    yield f"Refused for files: {layout.code_list(refused)}."


def locations() -> Iterator[str]:
    file = "options/locations.toml"
    directories = ["Sources/SQL/SQLConnectors/Locations", "Sources/Connectors/MillracePostgres"]
    sections = described.read(file)
    described.check(file, sections, [], "".join(text for directory in directories for text in texts_below(directory, ".swift")))
    for section in sections:
        yield from section.blocks(COLUMNS)


def blocks() -> Iterator[str]:
    yield from sql_formats()
    yield from spark_formats()
    yield from locations()
    for name in ("delta", "iceberg", "mysql", "mongodb"):
        yield from store(name)
    yield from store("elasticsearch", prefix="es.")


if __name__ == "__main__":
    print("\n" + layout.page(blocks()))
