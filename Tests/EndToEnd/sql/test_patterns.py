"""MATCH_RECOGNIZE in the manual and in a job."""
import json
import random
import re
import subprocess

import pytest
from harness import ROOT
from harness.markdown import code_blocks
from harness.waiting import wait_for_value

SCRIPT = """
SET 'state.backend.type' = 'rocksdb';
SET 'table.exec.match.max-rows' = '{limit}';
CREATE TABLE letters (k INT, t INT, c STRING, ts AS TO_TIMESTAMP_LTZ(t, 0), WATERMARK FOR ts AS ts)
WITH ('connector' = 'kafka', 'topic' = 'letters', 'format' = 'json');
INSERT INTO words SELECT * FROM letters MATCH_RECOGNIZE (
    PARTITION BY k ORDER BY ts MEASURES FIRST(t) AS t, LISTAGG(c, '') AS word
    AFTER MATCH SKIP PAST LAST ROW PATTERN (A (A | B A)* B?) DEFINE A AS c = 'a', B AS c = 'b')
"""
WORDS = """CREATE TABLE w (k INT, t INT, word STRING) WITH ('connector' = 'kafka', 'topic' = 'words', 'format' = 'json');
SELECT * FROM w"""


@pytest.mark.core
def test_example_of_the_manual(millrace, run):
    page = (ROOT / "docs/sql/windows.md").read_text()
    script, = (code for label, code in code_blocks(page) if label == "sql" and "MATCH_RECOGNIZE" in code)
    row = json.loads(run(millrace, "sql", "--bounded", "-o", "json", script).stdout)
    assert f"| {' | '.join(map(str, row.values()))} |" in page


@pytest.mark.core
def test_job_continues_with_a_higher_limit(millrace, cluster, directory, run):
    address = ["-b", cluster(workers=1).description["bootstrap"]["plaintext"]]
    letters = random.Random(49)
    # The job stores the first half with its open matches. The second half exceeds the limit.
    texts = ["".join(letters.choices("abc", k=60)) + "ca" + "a" * 40 + "cc" for _ in range(4)]
    expected = sorted((k, found.start(), found[0]) for k, text in enumerate(texts) for found in re.finditer("a(a|ba)*b?", text))

    def produce(times):
        lines = [json.dumps({"k": k, "t": t, "c": text[t]}) + "\n" for t in times for k, text in enumerate(texts)]
        subprocess.run([millrace, "produce", "letters", *address], input="".join(lines), text=True, timeout=60, check=True)

    def wait_for_words(wanted):
        def words():
            output = run(millrace, "sql", "--bounded", "-o", "json", *address, WORDS).stdout
            return sorted(tuple(json.loads(line).values()) for line in output.splitlines())
        wait_for_value("the matches", words, lambda found: found == wanted, 90)

    def description():
        return " ".join(run(millrace, "job", "describe", "spelling", *address, status=None).stdout.split())

    for topic in "letters", "words":
        run(millrace, "topic", "create", topic, "--partitions", "1", *address)
    script = directory / "spelling.sql"
    script.write_text(SCRIPT.format(limit=30))
    produce(range(70))
    run(millrace, "job", "submit", *address, script, "--", "--lanes", "2")
    wait_for_words([word for word in expected if word[1] < 61])
    produce(range(70, len(texts[0])))
    error = "line 6, column 41 has a partial match of more than 30 rows"
    wait_for_value("the error", description, lambda text: error in text, 90)
    script.write_text(SCRIPT.format(limit=50))
    run(millrace, "job", "upgrade", "spelling", script, *address)
    wait_for_words(expected)
