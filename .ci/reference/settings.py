"""Print docs/reference/settings.md: PySpark's settings, SQL's SET keys, worker.properties and environment variables."""
import re
from collections.abc import Iterator

import described
import layout
from code_text import between, file_text, texts_below

KNOWN_SETTINGS = "Sources/Spark/SparkServer/Session/KnownSettings.swift"
FILE_OPTIONS = "Sources/Spark/SparkConnectors/Files/FileOptions.swift"
OPTION_TABLE = "Sources/SQL/SQLConnectors/Options/FileOptionTable.swift"
SET_KEYS = "Sources/SQL/SQLLanguage/Session/QuerySettings+Options.swift"
WORKER_KEYS = "Sources/Streams/Workers/WorkerSettings.swift"
INTRODUCTION = """\
These are the settings of [PySpark](#pyspark), [SQL](#sql) and [workers](#workerproperties), and the
[environment variables](#environment-variables). Nodes have [server properties](server-properties.md)."""
COLUMNS = ["Setting", "Default", "Meaning"]


def pairs(text: str) -> dict[str, str]:
    return dict(re.findall(r'"(spark\.[\w.]+)": "([^"]*)"', text))


def spark_names(known: str, constant: str) -> list[str]:
    """A list of KnownSettings, whose names lack `spark.sql.`."""
    names = between(known, f'let {constant} = """', '"""').replace("\\", "").split()
    return [f"spark.sql.{name}{'*' * name.endswith('.')}" for name in names]


def pyspark(code: str) -> Iterator[str]:
    known, sections = file_text(KNOWN_SETTINGS), described.read("spark-settings.toml")
    own = re.findall(r'"(spark\.(?:millrace|submit)\.[\w.]*\w)"', code)
    described.check("spark-settings.toml", sections, own + spark_names(known, "applied"), code)
    listed = {name for section in sections for name in section.names}
    yield "## PySpark"
    yield "Set these with `--conf KEY=VALUE`, `builder.config` or `spark.conf.set`. An unknown `spark.sql` key causes a warning."
    for section in sections:
        yield from section.blocks(COLUMNS, level=3)

    options = {name.lower(): name for name in re.findall(r'"(\w+)"', file_text(OPTION_TABLE))}
    defaults = pairs(between(file_text(FILE_OPTIONS), "static let settings = [", "]"))
    yield "### Defaults of file options"
    yield "Each of these settings is the default of an [option of files](connector-options.md#files)."
    yield layout.table(["Setting", "Option"], ([f"`{key}`", f"`{options[name]}`"] for key, name in defaults.items()))

    yield "### Settings with one supported value"
    yield "Any other value is refused. So is `true` or `LEGACY` for another `spark.sql.legacy.*` setting."
    fixed = pairs(between(known, "static let fixed = [", "\n    ]"))
    yield layout.table(["Setting", "Value"], ([f"`{key}`", f"`{value}`"] for key, value in sorted(fixed.items())))

    yield "### Other defaults"
    yield "Programs can read and change these settings. Those that tune Spark's engine have no effect."
    others = sorted(pairs(between(known, "static let defaults = ", "\n    ]")).items())
    yield layout.table(["Setting", "Default"], ([f"`{key}`", f"`{value}`"] for key, value in others if key not in listed))

    yield "### Tuning settings"
    yield "Spark's other tuning settings are accepted without a warning: " + layout.code_list(
        name for name in spark_names(known, "tuning") if name not in listed) + "."


def sql() -> Iterator[str]:
    code, sections = file_text(SET_KEYS), described.read("sql-settings.toml")
    cases = re.findall(r'case (".*?"):', between(code, "switch option.key {", "default:"))
    described.check("sql-settings.toml", sections, re.findall(r'"([^"]+)"', " ".join(cases)))
    for section in sections:
        yield from section.blocks(COLUMNS)
    prefixes = re.findall(r'"([^"]+)"', between(code, "let ignoredPrefixes = [", "]"))
    yield f"Flink's other settings cause a warning and have no effect: {layout.code_list(f'{name}*' for name in prefixes)}."


def worker() -> Iterator[str]:
    """A row is NAME|TYPE|DEFAULT|MUTABILITY|VALID|IMPORTANCE, and indented lines describe it."""
    text = re.sub(r"\\#\n {8}", "", between(file_text(WORKER_KEYS), 'let rows = #"""', '"""#'))
    rows = []
    for fields, description in re.findall(r"\n {8}(\S.*)((?:\n {10}.*)+)", text):
        name, kind, default, _, valid, _ = fields.split("|")
        rows.append([f"`{name}`", kind, default and f"`{default}`", valid.removeprefix("-"), " ".join(description.split())])
    yield "## worker.properties"
    yield "A [worker](../jobs/workers.md) reads this file and `--override`, but not the environment."
    yield layout.table(["Setting", "Type", "Default", "Valid", "Meaning"], rows)


def client(code: str) -> Iterator[str]:
    sections = described.read("client-settings.toml")
    described.check("client-settings.toml", sections, [], code)
    for section in sections:
        yield from section.blocks(COLUMNS)


def environment(code: str) -> Iterator[str]:
    sections = described.read("variables.toml")
    own = re.findall(r'"(MILLRACE_\w+)"', code)
    described.check("variables.toml", sections, own, code + "".join(texts_below("deploy", ".py")))
    yield "## Environment variables"
    for section in sections:
        yield from section.blocks(["Variable", "Default", "Meaning"], level=3)


def blocks() -> Iterator[str]:
    code = "".join(texts_below("Sources", ".swift", ".py"))
    yield layout.heading("Settings", "the tables in `Sources/` and from `.ci/reference/descriptions/`")
    yield INTRODUCTION
    yield from pyspark(code)
    yield from sql()
    yield from worker()
    yield from client(code)
    yield from environment(code)


if __name__ == "__main__":
    print(layout.page(blocks()))
