"""Three real coordinators and two volunteers. $SHEAF_SEEDS sets the size of the notebook's sweep."""

import codecs
import json
import os
import re
import signal
import socket
import subprocess
import sys
import time
import urllib.request

import nbformat
import pandas
import pytest

import sheaf
from sheaf._program import call

SEEDS = int(os.environ.get("SHEAF_SEEDS", "20"))
PATIENCE = 300 + 3 * SEEDS  # seconds
CELLS = [
    """\
import random
PEOPLE = 200

def infections(rng, well, chance):
    return sum(rng.random() < chance for _ in range(well))

def simulate(beta, seed):
    rng, well, ill, days = random.Random(seed), PEOPLE - 3, 3, 0
    while ill:
        ill = infections(rng, well, 8 * beta * ill / PEOPLE)
        well, days = well - ill, days + 1
    return {"final": 1 - well / PEOPLE, "days": days}""",
    f"""\
import sheaf
cluster = sheaf.connect()
table = cluster.map(simulate, beta=[0.1, 0.2, 0.3], seed=range({SEEDS}))
table.to_csv("out.csv"); table.to_pandas()""",
    "table",
    "table.plot(x='beta', y='final')",
]


def until(condition):
    deadline = time.monotonic() + PATIENCE
    while not (value := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.05)
    return value


def free_address():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return f"127.0.0.1:{listener.getsockname()[1]}"


class Machines:
    def __init__(self):
        self.processes = {}
        self.urls = {}

    def start(self, name, *command):
        with open(f"{name}.log", "w") as log:
            self.processes[name] = subprocess.Popen(command, stdout=log, stderr=log)
        return self.processes[name]

    def get(self, path):
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(self.urls["n1"] + path) as answer:
                return json.load(answer)
        except OSError:
            return {}

    def jobs(self):
        """Lists the jobs as their owner sees them."""
        return call("job", "list")

    def coordinator(self, name):
        way = ["--join", self.urls["n1"]] if self.urls else ["--bootstrap"]
        address = free_address()
        self.urls[name] = f"http://{address}"
        flags = ["--name", name, "--data", name, "--listen", address, "--raft", free_address()]
        self.start(name, "sheaf", "coordinator", *flags, *way)
        until(lambda: len(self.get("/v1/cluster").get("members", ())) == len(self.urls))

    def volunteer(self, name, *more):
        flags = ["--data", name, "--account", f"{name}.key", "--allow", "all", "--cores", "1", "--page", "off"]
        self.start(name, "sheaf", "client", "--join", self.urls["n1"], *flags, *more)


@pytest.fixture(scope="module")
def machines(tmp_path_factory):
    machines = Machines()
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(tmp_path_factory.mktemp("cluster"))
        patch.setenv("XDG_DATA_HOME", os.getcwd())
        patch.setenv("SHEAF_EAGER", "1")  # volunteers would make way for the tests
        try:
            for name in ("n1", "n2", "n3"):
                machines.coordinator(name)
            patch.setenv("SHEAF_SERVER", machines.urls["n1"])
            machines.volunteer("a")
            machines.volunteer("b")
            yield machines
        finally:
            for process in machines.processes.values():
                process.kill()
                process.wait()


def test_ctrl_c_leaves_the_job_running(machines, tmp_path):
    script = tmp_path / "sweep.py"
    script.write_text(
        "import signal, sheaf\n"
        "table = sheaf.connect().map(lambda n, word: (word * n,), n=[1, 2], word='7')\n"
        "signal.signal(signal.SIGALRM, signal.default_int_handler)\n"
        "signal.setitimer(signal.ITIMER_REAL, 0.5)\n"
        "table.wait()\n"
    )
    machines.processes["b"].send_signal(signal.SIGSTOP)  # so that the job cannot end first
    said = subprocess.run(
        [sys.executable, script], capture_output=True, text=True, timeout=PATIENCE, check=False
    ).stderr
    machines.processes["b"].send_signal(signal.SIGCONT)
    found = re.search(r'The job continues on .* cluster.job\("(\w+)"\)', said)
    assert found, said
    table = sheaf.connect().job(found[1]).wait(PATIENCE)
    assert dict(table[1]) == {"n": 2, "word": "7", "value": ("77",)}


def test_the_warning_about_files_has_the_command_that_fetches_them(machines, tmp_path):
    def save(n):
        with open(f"square{n}.txt", "w") as file:
            return file.write(str(n * n))

    with pytest.warns(sheaf.TravelWarning, match=r"such as square\d.txt") as caught:
        sheaf.connect().map(save, n=[2, 3], chunksize=2).wait(PATIENCE)
    command = str(caught[0].message).partition("get them with: ")[2]
    subprocess.run(command.split(), cwd=tmp_path, check=True, timeout=PATIENCE)
    assert [(tmp_path / f"square{n}.txt").read_text() for n in (2, 3)] == ["4", "9"]


def test_large_results_and_errors(machines):
    cluster = sheaf.connect()
    large, wrong = cluster.submit(bytes, 3_000_000), cluster.submit(int, "x")
    assert large.result(PATIENCE) == bytes(3_000_000)
    with pytest.raises(ValueError, match="invalid literal"):
        wrong.result(PATIENCE)


def test_packed_calls(machines):
    def share(n):
        return os._exit(9) if n == 4 else 12 // n

    cluster = sheaf.connect()
    table = cluster.map(share, n=range(9), chunksize=3).wait(PATIENCE)
    assert [row.exit for row in table.rows()] == [1, 0, 0, 0, 9, 0, 0, 0, 0]
    assert [row.get("value") for row in cluster.job(table.id).rows()] == [None, 12, 6, 4, None, 2, 2, 1, 1]
    rest = cluster.options(partial=True).map(lambda data: data, data=table)
    assert rest.wait(PATIENCE).results() == [[12, 6, 4, 2, 2, 1, 1]]

    many = cluster.map(lambda n: n, n=range(3000))
    assert cluster.map(lambda data: data, data=many).wait(PATIENCE).results() == [list(range(3000))]


def test_cancel(machines):
    table = sheaf.connect(check={"replicate": 7}).map(lambda n: n, n=1)
    table.cancel()
    assert (table.state, table[0].ok) == ("cancelled", False)
    with pytest.raises(sheaf.Error, match=codecs.encode(f"^after.data: job {table.id}", "rot13")) as caught:
        sheaf.connect().map(lambda data: data, data=table)
    assert caught.value.code == "job_file"


LOOP = """\
import numpy, sheaf
def grow(state, steps, round):
    return state["weights"] + sum(steps) * round
def combine(state, results):
    sheaf.report(top=results[0].max())
    return {**state, "weights": results[0]}
cluster = sheaf.connect()
steps = cluster.map(lambda n: n, n=[1, 2])
run = cluster.rounds(grow, combine, start={"weights": numpy.zeros(150_000), "tags": set("abcdef")}, rounds=2, steps=steps)
print(run.id, cluster.map(lambda state: state["weights"].sum(), state=run).id)
"""


def test_rounds_go_on_without_their_submitter(machines, tmp_path):
    def submit():
        (tmp_path / "loop.py").write_text(LOOP)
        return subprocess.check_output([sys.executable, tmp_path / "loop.py"], text=True, timeout=PATIENCE).split()

    machines.processes["b"].send_signal(signal.SIGSTOP)  # so that nothing can end first
    try:
        first = submit()
    finally:
        machines.processes["b"].send_signal(signal.SIGCONT)
    run, total = map(sheaf.connect().job, first)
    assert set(run.result(PATIENCE)["weights"]) == {9}
    assert run.curve() == {"round": [1, 2], "top": [3, 9]}
    assert total[0].result() == 9 * 150_000
    assert [round.reused for round in sheaf.connect().job(submit()[0])] == [True, True]


def test_a_job_after_one_that_failed(machines):
    cluster = sheaf.connect()
    later = cluster.map(lambda data: data, data=cluster.map(lambda n: 1 / n, n=0))
    with pytest.raises(sheaf.Stopped, match=r"(?s)partial=True.*1 / n.*ZeroDivisionError") as caught:
        later.wait(PATIENCE)
    assert caught.value.cause == "source_failed"


def test_notebook_while_the_leader_is_killed(machines):
    nbformat.write(nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(cell) for cell in CELLS]), "sweep.ipynb")
    run = machines.start("notebook", sys.executable, "-m", "nbconvert", "--execute", "--inplace", "sweep.ipynb")
    until(lambda: run.poll() is not None or any(job["name"] == "simulate" for job in machines.jobs()))
    machines.processes[machines.get("/v1/cluster")["leader"]].kill()
    with open("notebook.log") as log:
        assert run.wait(PATIENCE) == 0, log.read()

    here = {}
    exec(CELLS[0], here)
    want = [{"beta": b, "seed": s, **here["simulate"](b, s)} for b in (0.1, 0.2, 0.3) for s in range(SEEDS)]
    assert pandas.read_csv("out.csv").to_dict("records") == want
    _, sweep, table, plot = (str(cell.outputs) for cell in nbformat.read("sweep.ipynb", 4).cells)
    assert f'<progress value="{3 * SEEDS}"' in sweep
    assert "<th>final</th>" in table
    assert "<svg" in plot
