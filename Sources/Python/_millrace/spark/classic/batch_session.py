"""The copy of the session that a foreachBatch function gets as `batch.sparkSession`.

It uses the connection of the program's session. The run id in its requests selects its own settings, views and
registered functions on the server (Session.swift).
"""
from __future__ import annotations

from typing import Any

from pyspark.sql.connect.client import SparkConnectClient
from pyspark.sql.connect.session import SparkSession


class BatchClient(SparkConnectClient):  # type: ignore[misc]
    def __init__(self, client: Any, run_id: str) -> None:
        self._program, self._session_id = client, f"{client._session_id}/{run_id}"

    def __getattr__(self, name: str) -> Any:
        return getattr(vars(self)["_program"], name)


class BatchSession(SparkSession):  # type: ignore[misc]
    def __init__(self, session: Any, run_id: str) -> None:
        self._program = program = program_session(session)
        self._client, self._session_id = BatchClient(program.client, run_id), program._session_id
        self.release_session_on_close = False

    def __del__(self) -> None:
        """The connection belongs to the program's session."""

    def stop(self) -> None:
        self._program.stop()

    streams = property(lambda self: self._program.streams)
    sparkContext = _sc = property(lambda self: self._program.sparkContext)


def program_session(session: Any) -> Any:
    return vars(session).get("_program", session)
