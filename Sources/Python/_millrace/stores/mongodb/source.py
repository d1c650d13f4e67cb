"""The formats mongodb and mongo."""
from __future__ import annotations

from typing import Any

from _millrace.stores.base import Context, Options, Store, StoreWriter
from _millrace.stores.errors import StoreError
from _millrace.stores.mongodb.reader import MongoReader
from _millrace.stores.mongodb.target import scoped
from _millrace.stores.mongodb.writer import MongoWriter


class MongoStore(Store):
    def __init__(self, options: Options, context: Context) -> None:
        super().__init__(options, context)
        self.given = options

    def options_for(self, use: str) -> Options:
        self.options = scoped(self.given, self.context.settings, use)
        return self.options

    def schema(self) -> Any:
        reader = MongoReader(self.options_for("read"), self.context)
        return self.context.schema or reader.infer()

    def reader(self, schema: Any) -> MongoReader:
        reader = MongoReader(self.options_for("read"), self.context)
        reader.schema = schema
        return reader

    def writer(self, schema: Any, overwrite: bool) -> StoreWriter | None:
        writer = MongoWriter(schema, self.options_for("write"), self.context)
        if self.context.mode not in ("error", "ignore") or not writer.exists():
            return writer
        writer.close()
        if self.context.mode == "ignore":
            return None
        raise StoreError(f'the collection {writer.target} already exists; write with mode("append") or mode("overwrite")',
                         "analysis")

    def streamWriter(self, schema: Any, overwrite: bool) -> StoreWriter:
        return MongoWriter(schema, self.options_for("write"), self.context)
