"""Print docs/reference/metrics.md. A metric's meaning is its help text in the code, and an optional note."""
import re
from collections.abc import Iterator
from dataclasses import dataclass

import described
import layout
from code_text import file_text, swift_code, texts_below

FILE = "metrics.toml"
COUNTERS_FILE = "connector-counters.toml"
INTRODUCTION = """\
Nodes and workers serve these metrics at `/metrics`, in the format of Prometheus. [Monitoring](../cluster/monitoring.md)
describes the alert rules and the Grafana dashboard that use them."""
DEFINITION = re.compile(r'(\w*)\(\s*(?:name: )?"(millrace_\w+)",\s*(?:help: )?(?:"([^"]+)"|help\b)')


@dataclass
class Metric:
    kind: str
    help: str


def metrics_in(code: str) -> Iterator[tuple[str, Metric]]:
    def metric(name: str, function: str, help_text: str) -> tuple[str, Metric]:
        kind = "histogram" if function == "latency" else "counter" if name.endswith("_total") else "gauge"
        return name, Metric(kind, re.sub(r"\*-\w+", r"`\g<0>`", help_text))

    for match in DEFINITION.finditer(code):
        yield metric(match[2], match[1], match[3] or re.findall(r'let help = "([^"]+)"', code[:match.start()])[-1])
    # A name with an interpolation is a prefix. Its endings are the literals that a help text follows.
    for prefix in re.findall(r'"(millrace_\w+)\\\(', code):
        for ending, help_text in re.findall(r'\(\s*"(?!millrace_)([a-z][a-z_]*)",\s*"([A-Z0-9][^"]*)"', code):
            yield metric(prefix + ending, "", help_text)


def rules() -> Iterator[str]:
    rows = []
    for rule in file_text("deploy/monitoring/alerts.yml").split("- alert: ")[1:]:
        fields = dict(re.findall(r"(?m)^ +(for|severity): (\w+)$", rule))
        metrics = dict.fromkeys(re.findall(r"\bup\b|[\w:]*millrace_[\w:]+", rule.partition("labels:")[0]))
        rows.append([f"`{rule.split()[0]}`", fields["severity"], fields.get("for", ""), layout.code_list(metrics)])
    recorded = re.findall(r"- record: (\S+)", file_text("deploy/monitoring/recording-rules.yml"))
    yield "## Alerts"
    yield f"Each alert has a summary and a remedy. The recording rules compute {layout.code_list(recorded)}."
    yield layout.table(["Alert", "Severity", "After", "Metrics"], rows)


def blocks() -> Iterator[str]:
    codes = [swift_code(text) for text in texts_below("Sources", ".swift") if '"millrace_' in text]
    metrics = {name: metric for code in codes for name, metric in metrics_in(code)}
    if unread := {name for code in codes for name in re.findall(r'"(millrace_\w+)"', code)} - set(metrics):
        raise SystemExit(f"found no help text for {', '.join(sorted(unread))}; write it as one literal after the name")
    sections = described.read(FILE)
    described.check(FILE, sections, metrics)
    yield layout.heading("Metrics", f"the help texts in `Sources/` and from `.ci/reference/descriptions/{FILE}`")
    yield INTRODUCTION
    for section in sections:
        for row in section.rows:
            metric, (labels, *note) = metrics[row.names[0]], row.cells
            row.cells = [metric.kind, layout.code_list(labels.split()), " ".join([metric.help, *note])]
        yield from section.blocks(["Metric", "Type", "Labels", "Meaning"])

    counters = described.read(COUNTERS_FILE)
    described.check(COUNTERS_FILE, counters, [], "".join(texts_below("Sources/Connectors", ".swift")))
    for section in counters:
        yield from section.blocks(["Counter", "Meaning"])
    yield from rules()


if __name__ == "__main__":
    print(layout.page(blocks()))
