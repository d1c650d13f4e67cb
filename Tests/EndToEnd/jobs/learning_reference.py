"""Input for the examples ClusterPoints and TrainClassifier, and their expected output, computed with NumPy."""
import collections
import json

import numpy as np
from scipy.special import expit

PARTITIONS = 5
EVERY = 10_000
OUT_OF_ORDERNESS = 2000
BATCHES_PER_ROUND = 4
START = 1_700_000_000_000

Record = collections.namedtuple("Record", "topic partition value")


class KMeans:
    executable, dimensions = "ClusterPoints", 3

    def __init__(self, unit, decay):
        self.unit, self.decay = unit, decay
        self.initial = {"centers": [[0, 0, 0], [1, 1, 1], [-1, 2, 0]], "weights": [1, 1, 1]}
        self.parameters = {"centers": json.dumps(self.initial["centers"]), "unit": unit, "decay": decay}

    @staticmethod
    def draw(random):
        return {"features": random.normal(random.choice([[-3, 0, 1], [4, 4, 0], [-2, 6, 2]])).tolist()}

    def train(self, model, rows, empty_batches):
        points = np.array([row["features"] for row in rows])
        centers, weights = np.array(model["centers"], float), np.array(model["weights"], float)
        nearest = ((points[:, None] - centers) ** 2).sum(axis=2).argmin(axis=1)
        weights *= self.decay ** (len(points) if self.unit == "points" else 1 + empty_batches)
        for cluster in np.unique(nearest):
            members = points[nearest == cluster]
            weights[cluster] += len(members)
            share = len(members) / weights[cluster]
            centers[cluster] = (1 - share) * centers[cluster] + share * members.mean(axis=0)
        assert weights.min() >= 1e-8 * weights.max(), "the reference does not split dying clusters"
        return {"centers": centers.tolist(), "weights": weights.tolist()}

    @staticmethod
    def predict(model, features):
        return {"cluster": int(((np.array(model["centers"]) - features) ** 2).sum(axis=1).argmin())}


class Regression:
    executable, dimensions = "TrainClassifier", 4
    TRUE_WEIGHTS = np.array([2.0, -3.0, 0.5, 0.0])

    def __init__(self, kind, step, iterations, l2, parallelism):
        self.kind, self.step, self.iterations, self.l2 = kind, step, iterations, l2
        self.initial = {"weights": [0] * self.dimensions}
        self.parameters = {"dimensions": self.dimensions, "model": kind, "step": step, "iterations": iterations, "l2": l2,
                           "parallelism": parallelism}

    def draw(self, random):
        features = random.normal(size=self.dimensions)
        value = features @ self.TRUE_WEIGHTS + random.logistic()
        return {"features": features.tolist(), "label": int(value > 0) if self.kind == "logistic" else value}

    def link(self, margins):
        return expit(margins) if self.kind == "logistic" else margins

    def train(self, model, rows, _empty_batches):
        features, labels = (np.array([row[field] for row in rows]) for field in ("features", "label"))
        weights = np.array(model["weights"], float)
        for step in range(1, self.iterations + 1):
            rate, before = self.step / np.sqrt(step), weights
            gradient = features.T @ (self.link(features @ before) - labels) / len(rows)
            weights = (1 - rate * self.l2) * before - rate * gradient
            if step > 1 and np.linalg.norm(weights - before) < 0.001 * max(np.linalg.norm(weights), 1):
                break
        return {"weights": weights.tolist()}

    def predict(self, model, features):
        value = float(self.link(np.dot(model["weights"], features)))
        return {"value": int(value > 0.5), "probability": value} if self.kind == "logistic" else {"value": value}


class Workload:
    """Generates rounds of input with empty batches and with out-of-order, late and bad records."""

    def __init__(self, learner, seed):
        self.learner, self.random = learner, np.random.default_rng(seed)
        self.time, self.ids = START, 0
        self.watermarks = collections.defaultdict(lambda: -np.inf)
        self.batches, self.queries, self.bad, self.late = collections.defaultdict(list), [], [], 0

    def record(self, topic, partition, time):
        self.ids += 1
        row = {"id": self.ids, "time": time, **self.learner.draw(self.random)}
        watermark, end = self.watermarks[topic, partition], (time // EVERY + 1) * EVERY
        self.watermarks[topic, partition] = max(watermark, time - OUT_OF_ORDERNESS)
        if end <= watermark if topic == "training" else time < watermark:
            self.late += 1
        elif topic == "training":
            self.batches[end].append(row)
        else:
            self.queries.append(row)
        return Record(topic, partition, json.dumps(row).encode())

    def bad_records(self, topic):
        row = {"id": 0, "time": self.time, **self.learner.draw(self.random)}
        rows = [{**row, "features": row["features"] + [1]}, {**row, "features": [float("nan")] * len(row["features"])}]
        if topic == "training" and self.learner.parameters.get("model") == "logistic":
            rows.append({**row, "label": 2})
        values = [json.dumps(row).encode() for row in rows]
        self.bad += values
        return [Record(topic, 0, value) for value in values]

    def next_round(self):
        records, start = [], self.time
        self.time += BATCHES_PER_ROUND * EVERY + OUT_OF_ORDERNESS
        for topic in ("training", "queries"):
            for partition in range(PARTITIONS):
                times = np.sort(self.random.integers(start, self.time, 100)) - self.random.integers(0, 3 * OUT_OF_ORDERNESS, 100)
                # Every fifth batch has no training records.
                times = [int(time) for time in times if topic == "queries" or time // EVERY % 5 != 2]
                # All partitions end at the same time, so that idleness during a failure cannot move a watermark.
                records += [self.record(topic, partition, time) for time in [*times, self.time]]
            records += self.bad_records(topic)
        return records

    def expected(self):
        """The models by version and the predictions by ID that the input so far yields."""
        closed = (self.time - OUT_OF_ORDERNESS) // EVERY * EVERY
        models, model, previous = {}, self.learner.initial, None
        for end in sorted(end for end in self.batches if end <= closed):
            model = self.learner.train(model, self.batches[end], (end - previous) // EVERY - 1 if previous else 0)
            models[end], previous = {"version": end, **model}, end
        predictions = {}
        for query in self.queries:
            if query["time"] < closed + EVERY:
                version = max((end for end in models if end <= query["time"]), default=0)
                answer = self.learner.predict(models.get(version, self.learner.initial), query["features"])
                predictions[query["id"]] = {"id": query["id"], "version": version, **answer}
        return models, predictions
