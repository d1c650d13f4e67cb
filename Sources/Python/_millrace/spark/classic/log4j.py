"""The loggers of Log4j and SLF4J. They write to standard error in Spark's default format."""
from __future__ import annotations

import functools
import sys
import time
from typing import Any

from _millrace.spark.classic.java import JavaObject


class Level(JavaObject):
    def __init__(self, name: str, rank: int) -> None:
        self.text, self.rank = name, rank
        setattr(Level, name, self)

    def __str__(self) -> str:
        return self.text

    @staticmethod
    def toLevel(name: str, default: Level | None = None) -> Level:
        return LEVELS.get(name.upper(), default or LEVELS["DEBUG"])


LEVELS = {name: Level(name, rank) for rank, name in enumerate(["ALL", "TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL", "OFF"])}


class Logger(JavaObject):
    """Also the class `LogManager`. A logger without a level has that of its nearest ancestor."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.level: Level | None = None

    @staticmethod
    def getLogger(name: str = "") -> Logger:
        return loggers.setdefault(name, Logger(name))

    @staticmethod
    def getRootLogger() -> Logger:
        return root

    def getName(self) -> str:
        return self.name or "root"

    def setLevel(self, level: Level | None) -> None:
        self.level = level

    def getEffectiveLevel(self) -> Level:
        return self.level or (Logger.getLogger(self.name.rpartition(".")[0]).getEffectiveLevel() if self.name else LEVELS["INFO"])

    getLevel = getEffectiveLevel

    def isEnabledFor(self, level: Level) -> bool:
        return level.rank >= self.getEffectiveLevel().rank

    def log(self, level: Level, message: Any, *values: Any) -> None:
        if self.isEnabledFor(level):
            text, *parts = str(message).split("{}", len(values))
            text += "".join(f"{values[index]}{part}" for index, part in enumerate(parts))
            print(f"{time.strftime('%y/%m/%d %H:%M:%S')} {level} {self.getName().rpartition('.')[2]}: {text}", file=sys.stderr)


for word in ("Trace", "Debug", "Info", "Warn", "Error", "Fatal"):
    setattr(Logger, word.lower(), functools.partialmethod(Logger.log, LEVELS[word.upper()]))
    setattr(Logger, f"is{word}Enabled", functools.partialmethod(Logger.isEnabledFor, LEVELS[word.upper()]))

root = Logger("")
loggers = {"": root}
