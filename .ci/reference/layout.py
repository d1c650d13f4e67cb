"""The Markdown that the generated pages share."""
from collections.abc import Iterable, Sequence


def heading(title: str, origin: str) -> str:
    return f"# {title}\n\n`make docs` generates this page from {origin}."


def code_list(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def table(columns: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = [columns, ["---"] * len(columns), *rows]
    return "\n".join("| " + " | ".join(cell.replace("|", "\\|") for cell in cells) + " |" for cells in lines)


def page(blocks: Iterable[str]) -> str:
    return "\n\n".join(block for block in blocks if block)
