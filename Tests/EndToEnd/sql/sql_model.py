"""The example in Examples/SQL gives the scores that scikit-learn gives directly."""
import argparse
import json
import os
import pathlib
import pickle
import shutil
import subprocess
import sys

from sql_support import SQL

EXAMPLE = pathlib.Path(__file__).resolve().parents[3] / "Examples/SQL"


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--millrace", required=True, type=os.path.abspath)
    parser.add_argument("--dir", required=True, type=pathlib.Path)
    options = parser.parse_args()
    sql = SQL(options)
    example = shutil.copytree(EXAMPLE, options.dir / "example")
    subprocess.run([sys.executable, example / "train.py"], check=True)
    lines = subprocess.check_output([sys.executable, example / "train.py", "3000"]).splitlines()
    sql.topic("payments", [(None, line) for line in lines])
    path = f"{os.path.dirname(sys.executable)}:{os.environ['PATH']}"
    result = sql.run("", "--bounded", "-f", "example/score_payments.sql", env={"PATH": path})
    assert result.returncode == 0, result.stderr

    model = pickle.loads((example / "model.pkl").read_bytes())
    scores = model.predict_proba([[payment["amount"], payment["distance"]] for payment in map(json.loads, lines)])[:, 1]
    expected = {number: score for number, score in enumerate(scores) if score > 0.5}
    rows = sql.rows("SELECT id, score FROM suspicious_payments ORDER BY id")
    assert len(expected) > 50 and [row["id"] for row in rows] == list(expected), (len(rows), len(expected))
    assert all(abs(float(row["score"]) - expected[row["id"]]) < 1e-9 for row in rows)
    print("model: ok")


if __name__ == "__main__":
    main()
