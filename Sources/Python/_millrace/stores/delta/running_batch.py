"""Applies the rule of BatchNumbering.swift to a foreachBatch function whose txnVersion is its batch's id."""
from __future__ import annotations

import dataclasses
from collections.abc import Callable, Mapping

from _millrace.stores.errors import StoreError

SETTING = "millrace.batch"
WRITTEN_SETTING = "millrace.batch.written"
ACCEPTED_LOSS = "spark.databricks.delta.write.acceptLostBatches"


@dataclasses.dataclass(frozen=True)
class RunningBatch:
    """The batch that is in the function. Each commit with a txnAppId also stores the stamp of the batch's plan."""

    id: int
    # None for a plan without one, such as that of Spark.
    stamp: int | None
    # The error, with {destination} and {last} to replace.
    refusal: str
    # The last txnVersion that the checkpoint has recorded for the table and the txnAppId of this write.
    written: int | None = None

    @classmethod
    def of(cls, settings: Mapping[str, str]) -> RunningBatch | None:
        if SETTING not in settings:
            return None

        number, stamp, refusal = settings[SETTING].split(" ", 2)
        return cls(int(number), int(stamp) if stamp else None, refusal,
                   int(settings[WRITTEN_SETTING]) if WRITTEN_SETTING in settings else None)

    def stamps(self, application: str) -> dict[str, int]:
        """The further versions to commit, by their application ids."""
        return {} if self.stamp is None else {f"{application}/millrace-plan": self.stamp}

    def require_repeat(self, table: str, application: str, version_of: Callable[[str], int | None]) -> None:
        """Call this if the table has the batch's id or a later one."""
        last = version_of(application)
        stamps = self.stamps(application)
        if all(version_of(name) == stamp for name, stamp in stamps.items()) if stamps else last == self.id:
            return

        destination = f"the txnAppId {application!r} of the Delta table {table}"
        raise StoreError(self.refusal.replace("{last}", str(last)).replace("{destination}", destination))

    def require_written(self, table: str, application: str, stored: int | None, accepted: str | None) -> None:
        """Stop if the table has lost a version that the query has written."""
        if self.written is None or (stored is not None and stored >= self.written):
            return

        lost = f"{0 if stored is None else stored + 1}-{self.written}"
        if accepted != lost:
            raise StoreError(f"the Delta table {table} lacks the versions {lost} of the txnAppId {application!r}, which this "
                             "query has written, as after a restore from a backup; restore a newer table or an older checkpoint, "
                             f'or to continue without those rows, add .option("acceptLostBatches", "{lost}") to the write, '
                             f"or for a statement, set {ACCEPTED_LOSS}")
