"""The part `models`: the saved models of spark_models.py. The rows are chosen so that every fit has a closed form."""
import collections
import json
import math
from pathlib import Path
from statistics import fmean, stdev

import mmh3
from broker import upgrade_programs
from broker.upgrade_cluster import FILES

Row = collections.namedtuple("Row", "id a b y label gap color text")
# Both are in the order of their frequency.
COLORS = ["red", "blue", "green"]
WORDS = ["mill", "race", "wheel"]


def make_row(number):
    """The label is 1 in a quarter of the rows with a = 0, and in three quarters of the others. It does not depend on b."""
    a, b = number % 2, number // 2 % 2
    return Row(number, a, b, y=1.0 + 8 * a + 2 * b, label=a if number >= 4 else 1 - a, gap=number / 2 if number % 5 else None,
               color=COLORS[(number >= 8) + (number >= 13)], text=" ".join(WORDS[:1 + number % 3]).title())


ROWS = [make_row(number) for number in range(16)]


def table_columns(row):
    ys, flags = [each.y for each in ROWS], [each.a for each in ROWS]
    return {
        "features": [row.a, row.b],
        "pair": [row.y, row.a],
        "indexed": COLORS.index(row.color),
        "named": row.color,
        "encoded": [int(color == row.color) for color in COLORS],
        "standard": [(row.y - fmean(ys)) / stdev(ys), (row.a - fmean(flags)) / stdev(flags)],
        "ranged": [2 * (row.y - min(ys)) / (max(ys) - min(ys)), 2 * row.a],
        "imputed": row.gap or fmean(each.gap for each in ROWS if each.gap),
        "bucket": (row.y >= 2) + (row.y >= 10),
        "normal": [value / (row.y + row.a) for value in (row.y, row.a)],
        "categories": [sorted(set(ys)).index(row.y), row.a],
        "doubled": 2 * row.id,
    }


def text_columns(row):
    words = row.text.lower().split()
    documents = collections.Counter(word for each in ROWS for word in each.text.lower().split())
    return {
        "words": words,
        "vowels": [letter for letter in row.text.lower() if letter in "aeiou"],
        "kept": [word for word in words if word != "mill"],
        "grams": [" ".join(words)] if len(words) == 3 else [],
        "hashed": [sum(mmh3.hash(word, 42) % 8 == index for word in words) for index in range(8)],
        "counted": [words.count(word) for word in WORDS],
        "weighted": [words.count(word) * math.log((len(ROWS) + 1) / (documents[word] + 1)) for word in WORDS],
    }


def bayes(row):
    """Both labels are equally frequent, so the priors cancel."""
    likelihoods = []
    for label in (0, 1):
        a = 1 + sum(each.a for each in ROWS if each.label == label)
        b = 1 + sum(each.b for each in ROWS if each.label == label)
        likelihoods.append((a / (a + b)) ** row.a * (b / (a + b)) ** row.b)
    return [likelihood / sum(likelihoods) for likelihood in likelihoods]


def predictions(row):
    share = fmean(each.label for each in ROWS if each.a == row.a)
    mean = fmean(each.y for each in ROWS if each.a == row.a)
    boosted_share = 1 / (1 + math.exp(-2 * (2 * share - 1)))
    return {
        **dict.fromkeys(["logistic", "tree_class", "forest_class"], [1 - share, share]),
        **dict.fromkeys(["linear", "tree", "forest", "folds", "split"], row.y),
        "bayes": bayes(row),
        "boosted_class": [1 - boosted_share, boosted_share],
        # The second tree fits twice the residual, and has the weight 0.1.
        "boosted": mean + 0.2 * (row.y - mean),
        "center": [mean, row.a],
    }


def write(writer):
    output = {"grids": [[name, penalty] for name in ("folds", "split") for penalty in (50, 0)]}
    for row in ROWS:
        for name, value in (table_columns(row) | text_columns(row) | predictions(row)).items():
            output.setdefault(name, []).append([row.id, value])

    (FILES / "rows.json").write_text(json.dumps(ROWS))
    upgrade_programs.write(writer, Path(__file__).with_name("spark_models.py"), written=output, resumed=output)
