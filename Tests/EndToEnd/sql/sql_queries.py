"""Generates random queries in two dialects at once: `«a¦b»` is `a` for Millrace and `b` for DuckDB."""
import random
import re
from dataclasses import dataclass, field
from datetime import datetime, timedelta

COLUMNS = {"id": "int", "k": "int", "v": "int", "s": "str", "d": "dec", "f": "real", "b": "bool"}
WORDS = ["a", "ab", "Ab", "b c", "é", "zebra", "", "a_b", "日本"]
MILLISECONDS = "date_diff('millisecond', TIMESTAMP '1970-01-01', ts)"
TYPES = "id BIGINT, k BIGINT, v BIGINT, s STRING, d DECIMAL(10, 2), f DOUBLE, b BOOLEAN, ts TIMESTAMP(3)"


def dialects(text):
    """Return the text for Millrace and the text for DuckDB."""
    results = []
    for side in (1, 2):
        result, changes = text, 1
        while changes:
            result, changes = re.subn("«([^«¦»]*)¦([^«¦»]*)»", lambda match, side=side: match.group(side), result)
        results.append(result)
    return results


def events(rng, count, offset):
    """Rows with distinct times that are at most 3 s out of order, and with NULLs in most columns."""
    times, now = [], 0
    for _ in range(count):
        now += rng.choice([250, 250, 500, 1000, 1000, 4000])
        times.append(now)
    times.sort(key=lambda time: time + rng.randrange(3000))

    def maybe(value):
        return None if rng.random() < 0.12 else value

    start = datetime(2024, 2, 29, 23, 58, 30)
    return [{"id": offset + number, "k": maybe(rng.randrange(6)), "v": maybe(rng.randrange(-20, 21)),
             "s": maybe(rng.choice(WORDS)), "d": maybe(rng.randrange(-5000, 5000) / 100), "f": maybe(rng.randrange(-40, 40) / 4),
             "b": maybe(rng.random() < 0.5), "ts": (start + timedelta(milliseconds=time)).isoformat(" ", "milliseconds")}
            for number, time in enumerate(times)]


@dataclass
class Query:
    text: str
    columns: dict = field(default_factory=dict)
    ordered: bool = False


class Generator:
    """Queries over `t1` and `t2` (events), `u` (upserts: k, v, s) and `versions` (t2's rows as versions of k)."""

    def __init__(self, seed):
        self.rng, self.count = random.Random(seed), 0
        self.pick = self.rng.choice

    def name(self, prefix):
        self.count += 1
        return f"{prefix}{self.count}"

    def source(self, query):
        """A FROM item, and its columns by their qualified names."""
        alias = self.name("r")
        text = f"({query.text})" if " " in query.text else query.text
        return f"{text} AS {alias}", {f"{alias}.{name}": kind for name, kind in query.columns.items()}

    def select(self, items, rest, distinct=False):
        names = [self.name("c") for _ in items]
        listed = ", ".join(f"{text} AS {name}" for (text, _), name in zip(items, names, strict=True))
        return Query(f"SELECT {'DISTINCT ' * distinct}{listed} FROM {rest}",
                     {name: kind for (_, kind), name in zip(items, names, strict=True)})

    # Expressions

    def column(self, scope, kind):
        names = [name for name, its in scope.items() if its == kind]
        return self.pick(names) if names else self.literal(kind)

    def literal(self, kind):
        return {"int": f"CAST({self.rng.randrange(-3, 6)} AS BIGINT)", "str": f"'{self.pick(WORDS)}'",
                "dec": f"CAST({self.rng.randrange(-900, 900) / 100:.2f} AS DECIMAL(10, 2))",
                "real": f"CAST({self.rng.randrange(-8, 8) / 4} AS DOUBLE)", "bool": self.pick(["TRUE", "FALSE"])}[kind]

    def expression(self, scope, kind, depth=2):
        if depth == 0 or self.rng.random() < 0.3:
            return self.column(scope, kind) if self.rng.random() < 0.85 else self.literal(kind)
        general = ["COALESCE({X}, {X})", "CASE WHEN {bool} THEN {X} ELSE {X} END", "CASE WHEN {bool} THEN {X} END",
                   "NULLIF({X}, {X})", "CASE {int} WHEN 1 THEN {X} WHEN 2 THEN {X} END"]
        forms = {
            "int": ["({int} + {int})", "({int} - {int})", "(({int} % 50) * 3)", "({int} «/¦//» NULLIF({int}, 0))", "ABS({int})",
                    "MOD({int}, 4)", "CAST(«CHAR_LENGTH¦length»({str}) AS BIGINT)", "CAST(«¦trunc»({dec}) AS BIGINT)",
                    "CAST(POSITION('b' IN {str}) AS BIGINT)", "(- {int})"],
            "str": ["({str} || {str})", "UPPER({str})", "LOWER({str})", "SUBSTRING({str}, 2, 2)", "REPLACE({str}, 'a', 'xy')",
                    "CAST({int} AS STRING)", "TRIM({str})", "LPAD({str}, 4, '*')", "CONCAT_WS('-', 'x', {str}, {str})"],
            "dec": ["({dec} + {dec})", "({dec} - {dec})", "ROUND({dec}, 1)", "ABS({dec})", "FLOOR({dec})"],
            "real": ["({real} + {real})", "({real} * 0.5e0)", "CAST({int} AS DOUBLE)", "CEIL({real})"],
            "bool": ["({int} < {int})", "({int} = {int})", "({str} >= {str})", "({dec} > {int})", "({real} <= {int})",
                     "({bool} AND {bool})", "({bool} OR {bool})", "(NOT {bool})", "({str} IS NULL)", "({int} IN (1, 2, -3))",
                     "({int} NOT IN (1, {int}))", "({int} BETWEEN -5 AND {int})", "({str} LIKE '%b%')", "({str} LIKE '_')",
                     "({int} IS DISTINCT FROM {int})", "({bool} IS NOT TRUE)"],
        }[kind]
        form = self.pick(general if self.rng.random() < 0.25 else forms).replace("{X}", "{" + kind + "}")
        return re.sub(r"{(\w+)}", lambda match: self.expression(scope, match.group(1), depth - 1), form)

    def items(self, scope, kinds=None, depth=2):
        kinds = kinds or ["int"] + [self.pick(["int", "str", "dec", "real", "bool"]) for _ in range(self.rng.randrange(1, 4))]
        return [(self.expression(scope, kind, depth), kind) for kind in kinds]

    def calls(self, scope, over=""):
        results = []
        for _ in range(self.rng.randrange(1, 4)):
            kind = self.pick(["int", "int", "dec", "real", "str"])
            value = self.expression(scope, kind, 1)
            after = over or (f" FILTER (WHERE {self.expression(scope, 'bool', 1)})" if self.rng.random() < 0.25 else "")
            choices = [(f"COUNT(*){after}", "int"), (f"COUNT({value}){after}", "int"), (f"MIN({value}){after}", kind),
                       (f"MAX({value}){after}", kind), (f"COUNT(DISTINCT {value}){after}", "int")]
            if kind == "int":
                total = f"CAST(SUM({value}){after} AS BIGINT)"
                choices += [(total, kind), (f"«AVG({value}){after}¦{total} // COUNT({value}){after}»", kind),
                            (f"CAST(SUM(DISTINCT {value}){after} AS BIGINT)", kind)]
            elif kind != "str":
                choices += [(f"SUM({value}){after}", kind)] * 2
            results.append(self.pick(choices))
        return results

    def keys(self, scope):
        names = [name for name, kind in scope.items() if kind in ("int", "str", "bool") and not name.endswith(".id")]
        return [(name, scope[name]) for name in self.rng.sample(names, min(len(names), self.rng.randrange(3)))]

    # Relations

    def table(self):
        return self.pick([Query("t1", COLUMNS), Query("t2", COLUMNS), Query("u", {"k": "int", "v": "int", "s": "str"})])

    def relation(self, depth):
        if depth == 0:
            return self.table()
        if self.rng.random() < 0.3:
            return self.pick([self.windows, self.windows, self.sessions, self.interval_join, self.window_join,
                              self.temporal_join, self.over, self.deduplication, self.window_rank])()
        return self.pick([self.filtered, self.grouped, self.grouped, self.joined, self.joined, self.combined, self.subquery,
                          self.ranked])(depth - 1)

    def filtered(self, depth):
        text, scope = self.source(self.relation(depth))
        return self.select(self.items(scope), f"{text} WHERE {self.expression(scope, 'bool')}", self.rng.random() < 0.3)

    def grouped(self, depth):
        text, scope = self.source(self.relation(depth))
        keys = self.keys(scope)
        listed = ", ".join(name for name, _ in keys)
        if keys:
            text += f" GROUP BY ROLLUP ({listed})" if self.rng.random() < 0.2 else f" GROUP BY {listed}"
        return self.select(keys + self.calls(scope), text + " HAVING COUNT(*) > 1" * (self.rng.random() < 0.2))

    def joined(self, depth):
        (left, first), (right, second) = self.source(self.relation(depth)), self.source(self.relation(min(depth, 1)))
        scope = first | second
        condition = f"{self.column(first, 'int')} = {self.column(second, 'int')}"
        if self.rng.random() < 0.5:
            condition += f" AND {self.expression(scope, 'bool')}"
        kind = self.pick(["INNER", "LEFT", "RIGHT", "FULL", ","])
        text = f"{left}, {right} WHERE {condition}" if kind == "," else f"{left} {kind} JOIN {right} ON {condition}"
        if kind != "," and self.rng.random() < 0.3:
            text += f" WHERE {self.expression(scope, 'bool')}"
        # Without DISTINCT, joins of joins get too large.
        return self.select(self.items(scope, depth=1), text, distinct=self.rng.random() < 0.7)

    def combined(self, depth):
        sides = []
        for _ in range(2):
            text, scope = self.source(self.relation(depth))
            sides.append(self.select(self.items(scope, ["int", "str"], 1), text))
        operator = self.pick(["UNION", "INTERSECT", "EXCEPT"]) + self.pick(["", " ALL"])
        return Query(f"{sides[0].text} {operator} {sides[1].text}", sides[0].columns)

    def subquery(self, depth):
        (outer, first), (inner, second) = self.source(self.relation(depth)), self.source(self.relation(min(depth, 1)))
        own, other, test = self.column(first, "int"), self.column(second, "int"), self.expression(second, "bool")
        negation, link = self.pick(["", "NOT "]), f"{self.column(second, 'int')} = {self.column(first, 'int')}"
        condition = self.pick([
            f"{own} {negation}IN (SELECT {other} FROM {inner} WHERE {test})",
            f"{negation}EXISTS (SELECT 1 FROM {inner} WHERE {link} AND {test})",
            f"{own} >= (SELECT MIN({other}) + 2 FROM {inner} WHERE {test})",
            f"{own} < (SELECT COUNT(*) FROM {inner} WHERE {link})",
            f"({self.expression(first, 'bool', 1)} OR {own} {negation}IN (SELECT {other} FROM {inner} WHERE {test}))"])
        return self.select(self.items(first, depth=1), f"{outer} WHERE {condition}")

    def numbered(self, items, rest, function, partition, order, limit):
        clause = f"PARTITION BY {', '.join(partition)} " if partition else ""
        inner = self.select(items + [(f"{function}() OVER ({clause}ORDER BY {order})", "int")], rest)
        text, scope = self.source(inner)
        columns = list(scope.items())
        return self.select(columns[:self.pick([-1, None])], f"{text} WHERE {columns[-1][0]} {limit}")

    def ranked(self, depth):
        text, scope = self.source(self.relation(depth))
        columns = list(scope.items())
        self.rng.shuffle(columns)
        # The order has every selected column, so ties are equal rows.
        order = ", ".join(name + self.pick(["", " DESC"]) for name, _ in columns[:3])
        return self.numbered(columns[:3], text, self.pick(["ROW_NUMBER", "ROW_NUMBER", "RANK", "DENSE_RANK"]),
                             [name for name, _ in self.keys(scope)], order, self.pick(["<= 3", "= 1", "< 6", "BETWEEN 2 AND 4"]))

    # Relations that use time

    def stream(self, name=None):
        text, scope = self.source(Query(name or self.pick(["t1", "t2"]), COLUMNS))
        return text, scope, text.split()[-1]

    def windowed(self):
        """A FROM item with window_start and window_end."""
        table, step, count = self.pick(["t1", "t2"]), self.pick([2, 5, 15]), self.pick([2, 3])
        offset, alias = self.pick([0, 0, 1000]), self.name("r")
        small, large = f"INTERVAL '{step}' SECOND", f"INTERVAL '{step * count}' SECOND"
        step, size = step * 1000, step * count * 1000

        def floor(unit):
            return f"(({MILLISECONDS} - {offset}) // {unit} * {unit} + {offset})"

        call, start, end = self.pick([
            (f"TUMBLE(TABLE {table}, DESCRIPTOR(ts), {large}", floor(size), f"{floor(size)} + {size}"),
            (f"HOP(TABLE {table}, DESCRIPTOR(ts), {small}, {large}", f"{floor(step)} - i * {step}",
             f"{floor(step)} - i * {step} + {size}"),
            (f"CUMULATE(TABLE {table}, DESCRIPTOR(ts), {small}, {large}", floor(size), f"{floor(size)} + (i + 1) * {step}")])
        call += ", INTERVAL '1' SECOND)" if offset else ")"
        other = (f"(SELECT {table}.*, make_timestamp(({start}) * 1000) AS window_start, "
                 f"make_timestamp(({end}) * 1000) AS window_end FROM {table}, "
                 f"range({1 if call.startswith('TUMBLE') else count}) AS n(i) WHERE {MILLISECONDS} < {end})")
        return f"«TABLE({call})¦{other}» AS {alias}", {f"{alias}.{name}": kind for name, kind in COLUMNS.items()}, alias

    def by_window(self, text, scope, alias, keys):
        bounds = [f"{alias}.window_start", f"{alias}.window_end"]
        shown = [(f"CAST(EXTRACT(MINUTE FROM {bound}) * 60 + EXTRACT(SECOND FROM {bound}) AS BIGINT)", "int") for bound in bounds]
        return self.select(keys + shown + self.calls(scope), f"{text} GROUP BY {', '.join([name for name, _ in keys] + bounds)}")

    def windows(self):
        text, scope, alias = self.windowed()
        if self.rng.random() < 0.3:
            text += f" WHERE {self.expression(scope, 'bool')}"
        return self.by_window(text, scope, alias, self.keys(scope))

    def sessions(self):
        table, gap, alias = self.pick(["t1", "t2"]), self.pick([2, 4]), self.name("r")
        interval = f"INTERVAL '{gap}' SECOND"
        starts = f"SELECT *, CAST(ts - lag(ts, 1, ts) OVER (PARTITION BY k ORDER BY ts) > {interval} AS INT) AS new FROM {table}"
        numbered = f"SELECT *, sum(new) OVER (PARTITION BY k ORDER BY ts) AS session FROM ({starts})"
        other = (f"(SELECT *, min(ts) OVER w AS window_start, max(ts) OVER w + {interval} AS window_end FROM ({numbered}) "
                 "WINDOW w AS (PARTITION BY k, session))")
        text = f"«SESSION(TABLE {table} PARTITION BY k, DESCRIPTOR(ts), {interval})¦{other}» AS {alias}"
        return self.by_window(text, {f"{alias}.{name}": kind for name, kind in COLUMNS.items()}, alias, [(f"{alias}.k", "int")])

    def timed_join(self, left, right, condition):
        scope = left[1] | right[1]
        if self.rng.random() < 0.4:
            condition += f" AND {self.expression(scope, 'bool', 1)}"
        kind = self.pick(["INNER", "LEFT", "RIGHT", "FULL"])
        items = [(f"{left[2]}.id", "int"), (f"{right[2]}.id", "int")] + self.items(scope, depth=1)
        return self.select(items, f"{left[0]} {kind} JOIN {right[0]} ON {left[2]}.k = {right[2]}.k AND {condition}")

    def interval_join(self):
        left, right = self.stream(), self.stream()
        low, high = self.rng.randrange(4), self.rng.randrange(4)
        return self.timed_join(left, right, f"{left[2]}.ts {self.pick(['>=', '>'])} {right[2]}.ts - INTERVAL '{low}' SECOND AND "
                                            f"{left[2]}.ts {self.pick(['<=', '<'])} {right[2]}.ts + INTERVAL '{high}' SECOND")

    def window_join(self):
        state = self.rng.getstate()
        left = self.windowed()
        self.rng.setstate(state)
        right = self.windowed()
        bounds = [f"{left[2]}.{bound} = {right[2]}.{bound}" for bound in ("window_start", "window_end")]
        return self.timed_join(left, right, " AND ".join(bounds))

    def temporal_join(self):
        (left, first, a), (_, second, b) = self.stream("t1"), self.stream("versions")
        kind = self.pick(["", "LEFT "])
        return self.select([(f"{a}.id", "int"), (f"{b}.id", "int")] + self.items(first | second, depth=1),
                           f"{left} «¦ASOF »{kind}JOIN «versions FOR SYSTEM_TIME AS OF {a}.ts¦t2» AS {b} "
                           f"ON {a}.k = {b}.k«¦ AND {a}.ts >= {b}.ts»")

    def over(self):
        text, scope, alias = self.stream()
        start = self.pick(["ROWS BETWEEN 2", "RANGE BETWEEN INTERVAL '3' SECOND", "ROWS BETWEEN UNBOUNDED"])
        window = f" OVER ({self.pick(['', f'PARTITION BY {alias}.k '])}ORDER BY {alias}.ts"
        calls = self.calls(scope, f"{window} {start} PRECEDING AND CURRENT ROW)")
        if self.rng.random() < 0.3:
            calls = [(f"LAG({alias}.v){window})", "int"), (f"LAG({alias}.s, 2){window})", "str")]
        return self.select([(f"{alias}.id", "int")] + calls, text)

    def deduplication(self):
        text, scope, alias = self.stream()
        order = f"{alias}.ts{self.pick(['', ' DESC'])}"
        return self.numbered(list(scope.items()), text, "ROW_NUMBER", [f"{alias}.k", f"{alias}.b"], order, "= 1")

    def window_rank(self):
        text, scope, alias = self.windowed()
        partition = [f"{alias}.window_start", f"{alias}.window_end", f"{alias}.b"]
        return self.numbered(list(scope.items())[:4], text, "ROW_NUMBER", partition, f"{alias}.v DESC, {alias}.id", "<= 2")

    def query(self):
        result = self.relation(self.pick([1, 1, 2, 2, 3]))
        if self.rng.random() < 0.15:
            text, scope = self.source(result)
            order = ", ".join(name + self.pick(["", " DESC", " NULLS LAST"]) for name in scope)
            result = self.select(list(scope.items()), f"{text} ORDER BY {order} LIMIT 20 OFFSET {self.rng.randrange(3)}")
            result.ordered = True
        return result
