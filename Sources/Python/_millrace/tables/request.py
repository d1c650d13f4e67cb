"""One request of TableCatalog.swift, with a client of the session that has sent it."""
from __future__ import annotations

import functools
import json
from typing import Any

from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.expressions import Expression
from pyspark.sql.connect.plan import SQL, CachedRelation, LogicalPlan
from pyspark.sql.connect.session import SparkSession

from _millrace.jobs import check
from _millrace.stores import locations
from _millrace.stores.call import Entries

# The plans of a request have the ids of the program's client, which start at 0.
LogicalPlan._nextPlanId = 1 << 40


@functools.cache
def connect(url: str) -> Any:
    session = SparkSession(connection=url)
    session.release_session_on_close = False
    session.client.disable_reattachable_execute()
    return session


class Encoded(Expression):  # type: ignore[misc]
    """An expression of the program."""

    def __init__(self, message: Any) -> None:
        super().__init__()
        self.message = message

    def to_plan(self, session: Any) -> Any:
        return self.message

    def __repr__(self) -> str:
        return str(self.message.expression_string.expression or "an expression")


class Request:
    """What the server says about the session."""

    def __init__(self, entries: Entries) -> None:
        self.entries = entries
        # As in `Context.settings`, with the values of secrets. Pass `entries.group("SETTING")` on to the server instead.
        self.settings = entries.resolved(entries.group("SETTING"))
        self.paths = locations.Settings().adding(session=self.settings)
        # As in RunningBatch.
        self.batch = entries.all.get("BATCH")
        self.views = entries.listed("VIEW")
        # Whether `job upgrade` checks the program.
        self.is_check = "CHECK" in entries.all
        # The server keeps this for the session, such as for its current database.
        self.state: dict[str, str] = json.loads(entries.all["STATE"] or "{}")
        # As in WrittenVersions.swift. The state's entry "written" reports the version that this request has committed.
        self.written = {text.partition(" ")[2]: text.partition(" ")[0] for text in entries.listed("WRITTEN")}
        self.state.pop("written", None)

    def skips(self, api: str, name: str) -> bool:
        """Whether an upgrade check skips a call. Each handler of the worker asks before it dispatches."""
        if not self.is_check or check.runs(api, name):
            return False
        check.note_skipped(f"{name} ({api})")
        return True

    @functools.cached_property
    def spark(self) -> Any:
        """A plain Spark Connect client, which sees the views of the program or of its foreachBatch function."""
        session = connect(self.entries.all["REMOTE"])
        session.client._session_id = self.entries.all["SESSION"]
        session.client.clear_tags()
        if run_id := self.entries.all.get("FUNCTION"):
            session.client.add_tag(f"millrace-function:{run_id}")
        return session

    def frame(self, relation: Any) -> Any:
        """The DataFrame of a Relation message. It keeps the message's plan id, to which columns can refer."""
        copy = type(relation)()
        copy.CopyFrom(relation)
        plan = CachedRelation(copy)
        if relation.common.HasField("plan_id"):
            plan._root_plan_id = copy.common.plan_id = relation.common.plan_id
        return DataFrame(plan, self.spark)

    def sql(self, query: str) -> Any:
        """The DataFrame of a query. Unlike `spark.sql`, it sends no request."""
        return DataFrame(SQL(query), self.spark)

    def relation(self, frame: Any) -> Any:
        """The Relation message of a DataFrame."""
        return frame._plan.plan(self.spark.client)
