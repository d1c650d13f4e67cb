"""Random input for the GraphRanks example, and the expected snapshots and values, computed with networkx."""
import collections
import json

import networkx as nx
import numpy as np

EVERY, KEEP, OUT_OF_ORDERNESS = 60_000, 150_000, 5_000
PARTITIONS, ITERATIONS, SOURCE = 3, 6, 0
BAD_RECORDS = (b"not JSON", b'{"from":1,"time":0}', b'{"from":1,"to":2,"time":%d,"weight":-1}')


def pagerank(graph):
    # nx.pagerank iterates until convergence, so apply its matrix a fixed number of times.
    matrix = np.linalg.matrix_power(nx.google_matrix(graph, alpha=0.85, weight=None), ITERATIONS)
    return dict(zip(graph, matrix.mean(axis=0), strict=True))


def components(graph):
    return {vertex: min(component) for component in nx.weakly_connected_components(graph) for vertex in component}


def triangles(graph):
    return nx.triangles(graph.to_undirected())


def paths(graph):
    return nx.single_source_dijkstra_path_length(graph, SOURCE) if SOURCE in graph else {}


def labels(graph):
    """networkx has no synchronous label propagation, so this follows the LDBC Graphalytics definition."""
    def most_frequent(vertex):
        counts = collections.Counter(current[other] for other in nx.all_neighbors(graph, vertex))
        return min(counts, key=lambda label: (-counts[label], label))

    current = {vertex: vertex for vertex in graph}
    for _ in range(ITERATIONS):
        current = {vertex: most_frequent(vertex) for vertex in graph}
    return current


ALGORITHMS = {function.__name__: function for function in (pagerank, components, triangles, paths, labels)}


class Input:
    """Generates one batch after another, as lists of (partition, value)."""

    def __init__(self, chance, start, vertices):
        self.chance, self.start, self.end = chance, start, start
        self.ids = [SOURCE, -2**63, 2**63 - 1, *chance.sample(range(-10**12, 10**12), vertices - 3)]
        self.highest = [0] * PARTITIONS
        self.changes, self.bad, self.late = [], [], 0

    def record(self, partition, change):
        if self.highest[partition] - OUT_OF_ORDERNESS >= (change["time"] // EVERY + 1) * EVERY:
            self.late += 1
        else:
            self.changes.append((change["time"], partition, len(self.changes), change))
        self.highest[partition] = max(self.highest[partition], change["time"])
        return partition, json.dumps(change).encode()

    def random_change(self, time):
        chance = self.chance
        if self.changes and chance.random() < 0.35:
            earlier = chance.choice(self.changes[-len(self.ids):])[-1]
            change = {"from": earlier["from"], "to": earlier["to"], "removed": chance.random() < 0.6}
        else:
            # Half of the edges join a few vertices, which creates triangles, loops and mutual edges.
            ids = chance.choice([self.ids, self.ids[:len(self.ids) // 6]])
            change = {"from": chance.choice(ids), "to": chance.choice(ids)}
        if chance.random() < 0.7:
            change["weight"] = chance.choice([None, 0, 0.25, 1.5, 7])
        return {**change, "time": time}

    def batch(self):
        records = []
        for step in range(len(self.ids)):
            # Whole seconds cause ties and changes exactly at the bounds of batches and of expiry.
            delay = self.chance.choices([0, 3_000, 70_000], [12, 6, 1])[0]
            time = max(self.start, self.end + step * 60 // len(self.ids) * 1000 - delay)
            records.append(self.record(self.chance.randrange(PARTITIONS), self.random_change(time)))
        for value in BAD_RECORDS:
            self.bad.append(value.replace(b"%d", b"%d" % self.highest[0]))
            records.append((0, self.bad[-1]))
        self.end += EVERY
        return records

    def pause(self, batches):
        """Advance every watermark over empty batches, by removing an edge that does not exist."""
        self.end += batches * EVERY
        change = {"from": 1, "to": 1, "removed": True, "time": self.end + OUT_OF_ORDERNESS}
        return [self.record(partition, change) for partition in range(PARTITIONS)]

    def snapshots(self, weighted):
        """Return the graph at the end of each batch in which it changed."""
        result, previous, changes = {}, {}, sorted(self.changes)
        for end in range(self.start + EVERY, self.end + 1, EVERY):
            last = {(change["from"], change["to"]): change for time, _, _, change in changes if time < end}
            edges = {edge: change["weight"] if weighted and change.get("weight") is not None else 1
                     for edge, change in last.items() if not change.get("removed") and change["time"] >= end - KEEP}
            if edges != previous:
                result[end] = nx.DiGraph((*edge, {"weight": weight}) for edge, weight in edges.items())
            previous = edges
        return result
