"""The commits that define a Delta table: its creation, and changes of its properties and CHECK constraints."""
from __future__ import annotations

import dataclasses
import json
from collections.abc import Mapping

from _millrace.stores.delta import rules, staging
from _millrace.stores.delta.features import MAPPING_MODE
from _millrace.stores.delta.layout import Layout
from _millrace.stores.delta.library_spelling import unambiguous
from _millrace.stores.delta.log import Log
from _millrace.stores.delta.transaction import ConflictError, Transaction
from _millrace.stores.engine import Engine
from _millrace.stores.errors import StoreError
from _millrace.tables import names


def create(layout: Layout, engine: Engine, replaces: bool) -> None:
    rules.Rules(layout.schema, layout.properties, engine).check_generated_types()
    layout = layout.completed()

    if replaces:
        log = Log.open(layout.location)
        Transaction(log, layout.continuing(log), {"operation": "CREATE OR REPLACE TABLE"}, removed=log.files(), scope=bool,
                    is_exclusive=True).commit()
        return

    try:
        Transaction(None, layout, {"operation": "CREATE TABLE"}).commit()
    except ConflictError:
        raise names.error("TABLE_OR_VIEW_ALREADY_EXISTS", f"Another writer has created the Delta table {layout.location}. Add "
                          "IF NOT EXISTS or OR REPLACE.") from None


def set_properties(log: Log, changes: Mapping[str, str | None]) -> None:
    """None removes a property."""
    comment = changes["comment"] or "" if "comment" in changes else None
    layout = Layout.of(log).with_properties({key: text for key, text in changes.items() if key != "comment"})
    if layout.properties.get(MAPPING_MODE, "none") != log.mapping:
        raise StoreError.unsupported("changing the column mapping of a Delta table", "replace the table")

    operation = "SET TBLPROPERTIES" if any(text is not None for text in changes.values()) else "UNSET TBLPROPERTIES"
    parameters = {"properties": json.dumps(changes if operation.startswith("SET") else list(changes))}
    Transaction(log, dataclasses.replace(layout, description=comment),
                {"operation": operation, "operationParameters": parameters}).commit()


def constraint_key(properties: Mapping[str, str], name: str) -> str:
    """Names ignore letter case. Spark stores them in lower case, and the library as they were given."""
    wanted = rules.CONSTRAINT + name.lower()
    return next((key for key in properties if key.lower() == wanted), wanted)


def check_rows(log: Log, text: str, engine: Engine) -> None:
    condition = engine.condition(text, log.schema, "the new CHECK constraint")
    batches = staging.read(log, log.files(), condition.names)

    if count := sum(condition.holds(rules.padded(batch, log.schema)).false_count for batch in batches):
        raise StoreError(f"[DELTA_NEW_CHECK_CONSTRAINT_VIOLATION] {count} rows in {log.location} violate the new CHECK "
                         f"constraint ({text}). Update or delete them first.", "analysis")


def set_constraint(log: Log, key: str, text: str | None, engine: Engine) -> None:
    """None drops the constraint."""
    properties = {name: value for name, value in log.properties.items() if name != key}
    if text is not None:
        check_rows(log, text, engine)
        properties[key] = unambiguous(text, log.schema.names)

    info = {"operation": "DROP CONSTRAINT" if text is None else "ADD CONSTRAINT",
            "operationParameters": {"name": key.removeprefix(rules.CONSTRAINT), "expr": text or log.properties.get(key)}}
    Transaction(log, dataclasses.replace(Layout.of(log), properties=properties), info, is_exclusive=text is not None).commit()
