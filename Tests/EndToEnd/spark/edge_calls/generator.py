"""Fills the forms of forms.txt with edge values."""
import itertools
import math
import random
import re
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from spark.edge_calls.values import VALUES

FORMS = Path(__file__).with_name("forms.txt")
SLOT = re.compile(r"\$([a-z]+)")
# A form with at most this many combinations gets all of them.
EXHAUSTIVE = 50
DRAWS = 8


class Call(NamedTuple):
    function: str
    expression: str
    # The FROM clause, if there is one.
    source: str

    def __str__(self):
        return self.expression + self.source


def forms(path: Path = FORMS) -> Iterator[tuple[str, str]]:
    """Yield each function with each of its forms."""
    for line in path.read_text().replace("\n  ", " ").splitlines():
        if line and not line.startswith("#"):
            names, _, texts = line.partition(": ")
            for name, text in itertools.product(names.split(), texts.split("; ")):
                yield name, name + text if text.startswith("(") else text.replace("@", name)


def combinations(kinds, chance):
    """Each edge value among ordinary ones and in all places of its kind, and random values in both orders."""
    pools = [VALUES[kind] for kind in kinds]
    if math.prod(map(len, pools)) <= EXHAUSTIVE:
        yield from itertools.product(*pools)
        return

    for place, pool in enumerate(pools):
        for value in pool:
            yield tuple(value if index == place else other[0] for index, other in enumerate(pools))
            yield tuple(value if other is pool else other[0] for other in pools)

    for _ in range(DRAWS):
        drawn = tuple(map(chance.choice, pools))
        yield drawn

        by_kind = {kind: [value for other, value in zip(kinds, drawn, strict=True) if other == kind] for kind in kinds}
        yield tuple(by_kind[kind].pop() for kind in kinds)


def fill(name, form, values):
    text = SLOT.sub("%s", form.replace("%", "%%")) % tuple(values)
    return Call(name, *re.fullmatch(r"(.*?)( FROM (?:VALUES|\(SELECT) .*|)", text).groups())


def calls(seed, part, parts):
    """One of `parts` random shares of each form's calls. A form with few calls has one in every share.

    Each form has its own random numbers, so a new form does not change the calls of the others.
    """
    for name, form in forms():
        chance = random.Random(f"{seed} {form}")
        rows = list(dict.fromkeys(combinations(SLOT.findall(form), chance)))
        random.Random(f"{seed} {name} {form}").shuffle(rows)
        for values in rows[part % len(rows)::parts]:
            yield fill(name, form, values)


def random_calls(seed):
    """One call of each function."""
    chance = random.Random(seed)
    shuffled = sorted(forms(), key=lambda _: chance.random())
    for name, form in dict(shuffled).items():
        yield fill(name, form, chance.choice(list(combinations(SLOT.findall(form), chance))))


def equal_calls():
    """A call with equal ordinary values for each form that has two arguments of one kind."""
    for name, form in forms():
        kinds = SLOT.findall(form)
        if len(set(kinds)) < len(kinds):
            yield fill(name, form, [VALUES[kind][0] for kind in kinds])
