"""Tests of a cluster with a Vulkan volunteer, a CPU volunteer, and a liar who runs a smaller model.

SHEAF names the program, with sheaf-gpu beside it. The models are small and seeded, unless MODEL and SMALLER name two
GGUF files. Liar.test_a_dispute has few enough requests for real ones.
"""

import json
import os
import re
import shutil
import socket
import subprocess
import tempfile
import time
import unittest
import urllib.request
from pathlib import Path

from test_architectures import gguf, seeded

SHEAF = os.environ["SHEAF"]
PATIENCE = 1800 if "MODEL" in os.environ else 300  # seconds for each step
ANY_TIME = ["on_battery=yes", "metered=yes", "cores_in_use=any", "celsius=any"]
CARD = ["gpu=always", "gpu_in_use=yes", "gpu_on_battery=yes", "gpu_celsius=any"]


def free_addresses():
    with socket.create_server(("127.0.0.1", 0)) as a, socket.create_server(("127.0.0.1", 0)) as b:
        return [f"127.0.0.1:{s.getsockname()[1]}" for s in (a, b)]


class Liar(unittest.TestCase):
    def setUp(self):
        self.folder = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.folder)
        self.model, self.smaller = self.model_file("MODEL", layers=2), self.model_file("SMALLER", layers=1)
        listen, raft = free_addresses()
        self.server = "http://" + listen
        self.env = os.environ | {"SHEAF_SERVER": self.server, "SHEAF_EAGER": "1"}
        self.env |= {"XDG_DATA_HOME": str(self.folder / "home"), "SHEAF_GPU_CACHE": str(self.folder / "shaders")}
        self.start("node", "coordinator", "--data=node", "--listen", listen, "--raft", raft, "--bootstrap")
        self.wait_until(lambda: "sheaf client --join" in self.log("node"))

    def model_file(self, variable, layers):
        if variable in os.environ:
            return Path(os.environ[variable]).resolve()
        keys, tensors = seeded("llama", layers=layers)
        path = self.folder / f"{variable}.gguf"
        path.write_bytes(gguf(keys | {"general.name": f"{layers} layers"}, tensors))
        return path

    def start(self, name, *args):
        with open(self.folder / f"{name}.log", "w") as log:
            process = subprocess.Popen([SHEAF, *args], cwd=self.folder, env=self.env, stdout=log, stderr=log)
        self.addCleanup(process.wait, PATIENCE)
        self.addCleanup(process.terminate)
        return process

    def log(self, name):
        return (self.folder / f"{name}.log").read_text()

    def wait_until(self, condition):
        deadline = time.monotonic() + PATIENCE
        while not condition():
            if time.monotonic() > deadline:
                self.fail("".join(f"\n{path.name}:\n{path.read_text()[-2000:]}" for path in self.folder.glob("*.log")))
            time.sleep(0.3)

    def sheaf(self, *args):
        options = {"cwd": self.folder, "env": self.env, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        done = subprocess.run([SHEAF, *args], **options, text=True, timeout=PATIENCE, check=False)
        self.assertEqual(done.returncode, 0, done.stdout)
        return done.stdout

    def volunteer(self, name, *flags, settings=()):
        self.sheaf("client", "set", *ANY_TIME, *settings, "--data", name)
        who = ["--name", name, "--data", name, "--account", name + ".key"]
        self.start(name, "client", "--join", self.server, *who, "--allow=all", "--cores=1", "--page=off", *flags)

    def liar(self):
        self.volunteer("liar", "--lie=100", f"--lie-model={self.smaller}")

    def write_job(self, requests, chunksize):
        with open(self.folder / "requests.jsonl", "w") as file:
            for i in range(requests):
                body = {"prompt": f"{i} is", "max_tokens": 4, "temperature": 0, "logprobs": 0}
                print(json.dumps({"custom_id": str(i), "url": "/v1/completions", "body": body}), file=file)
        job = {"name": "ask", "program": "requests.jsonl", "models": [str(self.model)], "chunksize": chunksize}
        (self.folder / "job.yaml").write_text(json.dumps(job))

    def check_outcome(self, *flags):
        """The results are certified and right, only the liar is blamed, and no whole task was recomputed."""
        said = self.sheaf("job", "fetch", "ask", "--out=fetched", "--gather=theirs", *flags)
        self.assertRegex(said, r"job \w+ is certified")
        self.assertIn("is certified", self.sheaf("verify", "fetched", "--sample=20"))
        self.sheaf("job", "run", "job.yaml", "--out=here", "--gather=ours")
        theirs, ours = ((self.folder / name / "answers.jsonl").read_text() for name in ("theirs", "ours"))
        self.assertEqual(theirs, ours)
        records = [json.loads(path.read_text()) for path in self.folder.glob("home/**/samples/*.json")]
        levels = [level for record in records for level in record.get("levels", {}).values()]
        self.assertTrue(any("parts" in level for level in levels))
        self.assertFalse(any("own" in level for level in levels))
        machines = self.sheaf("operator", "machines", "--json", "--account=node/operator.key")
        self.assertEqual([m["name"] for m in map(json.loads, machines.splitlines()) if m["wrong"]], ["liar"])

    def check_root(self):
        [root] = set(re.findall(r'"result_root": ?"(\w+)"', (self.folder / "here/manifest.json").read_text()))
        self.sheaf("verify", "fetched", "--root", root)
        print(f"The liar was caught, and the root is that of sheaf job run: {root}")

    def test_a_dispute(self):
        """A small job is computed twice, so the liar's answers meet honest ones."""
        self.write_job(requests=8, chunksize=4)
        self.liar()
        self.volunteer("card", settings=CARD)
        self.wait_until(lambda: "Enrolled" in self.log("card"))
        self.wait_until(lambda: "Ready" in self.sheaf("client", "status", "--data=card"))  # or it would use its CPU
        watch = self.start("watch", "job", "submit", "job.yaml", "--watch")
        self.wait_until(lambda: "Computed task" in self.log("liar") and "Computed task" in self.log("card"))
        self.volunteer("cpu")
        self.wait_until(lambda: watch.poll() is not None)
        self.assertEqual(watch.returncode, 0, self.log("watch"))
        self.assertIn("computed 2 times", self.log("watch"))
        self.assertGreater(json.loads(self.sheaf("client", "status", "--data=card", "--json"))["gpu"]["products"], 0)
        self.check_outcome()
        self.check_root()

    def test_the_sample(self):
        """A large job is computed once, so only the sample can catch the liar."""
        self.write_job(requests=700, chunksize=175)
        self.liar()
        watch = self.start("watch", "job", "submit", "job.yaml", "--watch")
        self.wait_until(lambda: re.search("came from liar.* Their work is being computed again", self.log("watch")))
        self.volunteer("cpu")
        self.wait_until(lambda: watch.poll() is not None)
        self.assertEqual(watch.returncode, 0, self.log("watch"))
        self.assertIn("computed once and spot-checked", self.log("watch"))
        self.assertRegex(self.log("watch"), r"sample of 21 requests will take about \d.* on this machine's CPU")
        self.check_outcome()
        self.check_root()

    def test_serve(self):
        """A batch outlives its server, and both it and a call get the honest answers."""
        self.write_job(requests=8, chunksize=4)
        self.liar()
        listen = free_addresses()[0]

        def start_server():
            process = self.start("serve", "serve", "--model", self.model, "--listen", listen, "--chunksize=4")
            self.wait_until(lambda: "OPENAI_API_KEY" in self.log("serve"))
            return process

        def ask(path, body=None, kind="application/json"):
            key = (self.folder / "home/sheaf/serve/key").read_text()
            headers = {"Authorization": "Bearer " + key, "Content-Type": kind}
            request = urllib.request.Request(f"http://{listen}/v1/{path}", body and body.encode(), headers)
            with urllib.request.urlopen(request, timeout=PATIENCE) as response:
                return response.read().decode()

        server = start_server()
        requests = (self.folder / "requests.jsonl").read_text()
        part = "--x\r\nContent-Disposition: form-data; name={}\r\n\r\n{}\r\n"
        form = part.format("purpose", "batch") + part.format("file; filename=a", requests) + "--x--"
        file = json.loads(ask("files", form, "multipart/form-data; boundary=x"))["id"]
        batch = json.loads(ask("batches", json.dumps({"input_file_id": file, "endpoint": "/v1/completions"})))["id"]
        self.wait_until(lambda: "Computed task" in self.log("liar"))
        server.kill()
        server.wait()
        start_server()
        self.volunteer("one")
        self.volunteer("two")
        self.wait_until(lambda: json.loads(ask("batches/" + batch))["status"] != "in_progress")
        ended = json.loads(ask("batches/" + batch))
        self.assertEqual(ended["status"], "completed", ended)
        self.assertIn("certified", ended["metadata"]["sheaf_statement"])
        self.assertEqual(self.sheaf("job", "list").count(batch), 1)
        self.sheaf("job", "run", "job.yaml", "--gather=ours")
        truth = (self.folder / "ours/answers.jsonl").read_text()
        self.assertEqual(ask(f"files/{ended['output_file_id']}/content"), truth)
        request, answer = (json.loads(text.splitlines()[0]) for text in (requests, truth))
        called = json.loads(ask("completions", json.dumps(request["body"])))
        self.assertEqual(called["choices"], answer["response"]["body"]["choices"])

    def test_errata(self):
        """Nobody waits for the job, so the lies become final."""
        self.write_job(requests=700, chunksize=175)
        self.liar()
        self.sheaf("job", "submit", "job.yaml")
        self.wait_until(lambda: re.search("state +done", self.sheaf("job", "show", "ask")))
        self.sheaf("job", "fetch", "ask", "--out=early", "--gather=lies", "--sample=off")
        self.volunteer("cpu")
        # The sample catches one task, so the errata of the others need rulings of their own.
        self.assertIn("with the errata applied", self.sheaf("job", "watch", "ask", "--sample=1"))
        self.check_outcome("--sample=21")
        lies, truth = ((self.folder / name / "answers.jsonl").read_text() for name in ("lies", "ours"))
        self.assertNotEqual(lies, truth)
        self.assertEqual(*(set(re.findall('"model":"[^"]*"', text)) for text in (lies, truth)))


if __name__ == "__main__":
    unittest.main()
