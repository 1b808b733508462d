"""A table goes in, and comes out with a model's answers. SHEAF names the program."""

import csv
import json
import os
import socket
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from test_tiny import having, tiny_model

ROWS = [
    ["id", "text", "error"],
    ["007", 'Two\nlines; "é"', "secret"],
    ["# 2", "=1+1", ""],
    ["3", "too long " * 100, ""],
    ["4", "{id}", ""],
]
SCHEMA = having(text={"const": "@me"}, n={"const": [1]})
LABEL = ["reviews.csv", "--model=tiny.gguf", "--prompt=Good? {text}", "--max-tokens=220", "--chunksize=3"]


def address():
    with socket.create_server(("127.0.0.1", 0)) as s:
        return f"127.0.0.1:{s.getsockname()[1]}"


class Rows(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.env = {**os.environ, "XDG_DATA_HOME": str(self.folder), "SHEAF_PROGRAM": os.environ["SHEAF"]}
        self.env["SHEAF_EAGER"] = "1"  # volunteers would pause on a busy machine
        (self.folder / "tiny.gguf").write_bytes(tiny_model(**{"tokenizer.chat_template": "chatml"}))
        (self.folder / "label.json").write_text(json.dumps(SCHEMA))
        with open(self.folder / "reviews.csv", "w", newline="", encoding="utf-8-sig") as file:
            csv.writer(file, delimiter=";").writerows(ROWS)

    def run_here(self, *command, exits=0):
        options = {"cwd": self.folder, "env": self.env, "timeout": 300}
        done = subprocess.run(command, capture_output=True, text=True, check=False, **options)
        self.assertEqual(done.returncode, exits, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def job(self, *args, exits=0):
        return self.run_here(os.environ["SHEAF"], "job", *args, exits=exits)

    def start(self, *args):
        command = [os.environ["SHEAF"], *args]
        quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
        process = self.enterContext(subprocess.Popen(command, cwd=self.folder, env=self.env, **quiet))
        self.addCleanup(process.terminate)

    def read(self, name):
        text = (self.folder / name).read_text(encoding="utf-8")
        self.assertEqual(text[0], "\ufeff")
        return list(csv.reader(text[1:].splitlines(keepends=True)))

    def check_labelled(self, name):
        rows = self.read(name)
        self.assertIn("the context has room for 512", rows[3][-1])
        rows[3][-1] = ""
        want = [
            [*ROWS[0], "text_2", "n", "error_2"],
            [*ROWS[1], "'@me", "[1]", ""],
            ["# 2", "'=1+1", "", "'@me", "[1]", ""],
            [*ROWS[3], "", "", ""],
            [*ROWS[4], "'@me", "[1]", ""],
        ]
        self.assertEqual(rows, want)

    def test_here(self):
        self.job("run", *LABEL, "--schema=label.json", "--csv=now.csv", exits=5)
        self.check_labelled("now.csv")
        self.job("run", *LABEL, "--csv=reviews.csv", exits=2)
        self.assertIn("add --csv", self.job("run", *LABEL, "--out=kept", exits=5))
        self.job("table", "kept", "--csv=reviews.csv", exits=2)
        self.job("table", "kept", "--csv=later.csv")
        rows = self.read("later.csv")
        self.assertEqual(rows[0], [*ROWS[0], "answer", "error_2"])
        self.assertIn("cut off", rows[1][-1])
        (self.folder / "other.csv").write_text("id,text\n1,a\n")
        self.assertIn("has changed", self.job("table", "kept", "--table=other.csv", "--csv=x.csv", exits=2))

    def test_on_a_cluster(self):
        listen = address()
        self.env["SHEAF_SERVER"] = server = "http://" + listen
        self.start("coordinator", "--data=n", "--listen", listen, "--raft", address(), "--bootstrap")
        self.assertIn("--table reviews.csv", self.job("submit", *LABEL, "--schema=label.json"))
        self.job("table", "reviews", "--csv=early.csv", exits=6)
        self.assertEqual([row[-1] for row in self.read("early.csv")[1:]], ["this row has no final answer"] * 4)
        for name in "ab":
            flags = ["--allow=all", "--cores=1", "--page=off"]
            self.start("client", "--join", server, "--data", name, f"--account={name}.key", *flags)
        self.job("watch", "reviews", exits=5)
        self.job("table", "reviews", "--csv=later.csv")
        self.check_labelled("later.csv")
        self.assertIn("job table got --csv", self.job("fetch", "reviews", "--out=got", exits=5))
        self.job("table", "got", "--csv=fetched.csv")
        self.check_labelled("fetched.csv")
        self.assertNotIn("secret", (self.folder / "got/inputs/requests.jsonl").read_text())
        self.job("submit", *LABEL, "--schema=label.json", "--csv=now.csv", exits=5)
        self.check_labelled("now.csv")
        self.check_python("connect")

    def test_python(self):
        self.check_python("local")

    def check_python(self, place):
        body = {"prompt": "a", "max_tokens": 1, "logit_bias": {"123": 100}}
        lines = [json.dumps({"custom_id": name, "url": "/v1/completions", "body": body}) for name in "cab"]
        (self.folder / "requests.jsonl").write_text("\n".join(lines))
        self.env["PYTHONPATH"] = str(Path(__file__).resolve().parents[3] / "publisher/python")
        script = f"""import sheaf
for answer in sheaf.{place}(models="tiny.gguf").map("requests.jsonl", chunksize=2).results():
    print(answer["custom_id"], answer["response"]["body"]["choices"][0]["text"])"""
        self.assertIn("c x\na x\nb x\n", self.run_here(sys.executable, "-B", "-c", script))


if __name__ == "__main__":
    unittest.main()
