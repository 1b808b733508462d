"""Streams of add.wasm, which adds its arguments to the number in /in/sum. They run here, and on a real cluster."""

import collections
import json
import os
import random
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from test_cluster import PATIENCE, Machines, until

import sheaf

ADD = Path(__file__).parents[3] / "cmd/sheaf/testdata/add.wasm"
JOB = 'program: add.wasm\nargs: ["{n}", fail=13]\ninputs: [{path: sum, column: start}]\n'
TRAJECTORIES, STEPS = 6, 5
TOTALS = {str(n): n * STEPS for n in range(1, TRAJECTORIES + 1)}

# The first argument is the number of calls after which it kills itself, in the middle of the function.
SCRIPT = f"""
import json, os, signal, sys, sheaf
left, state = int(sys.argv[1]), {{"calls": 0, "totals": {{}}}}

def advance(result):
    global left
    state["calls"] += 1
    with open("calls", "a") as file:
        print(result.index, file=file)
    left -= 1
    if left == 0:
        os.kill(os.getpid(), signal.SIGKILL)
    if result["step"] == {STEPS}:
        state["totals"][str(result["n"])] = result["sum"]
        return None
    return [dict(result.parameters, step=result["step"] + 1, start=result.directory / "out/sum")]

cluster = sheaf.connect() if "SHEAF_SERVER" in os.environ else sheaf.local(2)
first = [dict(n=n, step=1, start=None) for n in range(1, {TRAJECTORIES + 1})]
statement = cluster.stream("job.yaml", first, advance, directory="stream", in_flight=5, jobs=3, state=state)
assert statement.state == "local" or statement.checked and statement.units == state["calls"], statement
print(json.dumps(state))
"""


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("SHEAF_SERVER", raising=False)
    for name, value in {"XDG_DATA_HOME": tmp_path, "SHEAF_EAGER": 1}.items():
        monkeypatch.setenv(name, str(value))
    shutil.copy(ADD, tmp_path)
    Path("job.yaml").write_text(JOB)


@pytest.fixture
def machines(monkeypatch):
    machines = Machines()
    try:
        machines.coordinator("n1")
        monkeypatch.setenv("SHEAF_SERVER", machines.urls["n1"])
        yield machines
    finally:
        for process in machines.processes.values():
            process.kill()
            process.wait()


def start(calls=0):
    return subprocess.Popen([sys.executable, "-c", SCRIPT, str(calls)], stdout=subprocess.PIPE)


def finish():
    with start() as process:
        return json.loads(process.communicate(timeout=PATIENCE)[0])


def calls():
    return collections.Counter(Path("calls").read_text().split()) if os.path.exists("calls") else collections.Counter()


def test_only_a_call_that_was_cut_short_is_repeated():
    for after in (1, 4, 9):
        with start(after) as process:
            assert process.wait(PATIENCE) == -signal.SIGKILL
    want = {"calls": TRAJECTORIES * STEPS, "totals": TOTALS}
    assert finish() == want
    assert (len(calls()), sum(calls().values())) == (TRAJECTORIES * STEPS, TRAJECTORIES * STEPS + 3)
    assert finish() == want  # nothing is left to do
    assert sum(calls().values()) == TRAJECTORIES * STEPS + 3


def test_kills_neither_lose_nor_repeat_a_task(machines):
    machines.volunteer("a")
    machines.volunteer("b")
    seed = random.randrange(1 << 32)
    print("seed", seed)
    dice = random.Random(seed)

    def events():
        return sum(calls().values()) + sum(machines.get("/v1/cluster")["jobs"].values())

    for _ in range(10):  # right after a submission or a call, when the next ones are under way
        enough = events() + dice.randint(1, 3)
        with start() as process:
            until(lambda: events() >= enough or process.poll() is not None)  # noqa: B023 - it is called at once
            process.kill()
            if dice.random() < 0.5 and process.wait() != 0:  # as in a power cut, its command gets no time either
                kill_lock_holder()
    assert finish() == {"calls": TRAJECTORIES * STEPS, "totals": TOTALS}
    jobs = machines.jobs()
    assert sum(job["levels"][0]["tasks"] for job in jobs) == len(calls()) == TRAJECTORIES * STEPS
    assert len({job["name"] for job in jobs}) == len(jobs) < TRAJECTORIES * STEPS


def kill_lock_holder():
    pid = Path("stream/jobs/lock").read_text().strip()
    try:
        if os.getcwd().encode() in Path("/proc", pid, "cmdline").read_bytes():
            os.kill(int(pid), signal.SIGKILL)
    except (FileNotFoundError, ProcessLookupError):
        pass  # it has ended by itself


def test_the_cluster_takes_a_name_only_once(machines):
    """Two commands that send the same batch, as if the request of a killed one were still on its way."""
    batch = json.dumps({"number": 1, "name": "twice", "rows": [["1", ""]]}).encode() + b"\n"
    machines.volunteer("a")
    machines.volunteer("b")
    for directory in ("one", "two"):
        os.mkdir(directory)
        command = ["sheaf", "--json", "job", "stream", "job.yaml", directory, "n", "start"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as process:
            process.stdin.write(batch)
            assert json.loads(process.stdout.readline())["rows"][0]["values"] == {"sum": 1}
    assert len(machines.jobs()) == 1


def test_the_sample_comes_before_the_function(machines):
    for name in "abc":
        machines.volunteer(name, "--lie", "100")
    machines.volunteer("d")
    machines.volunteer("e")
    sums = {}
    first = [{"n": n, "start": None} for n in range(1, 9)]
    sheaf.connect().stream("job.yaml", first, lambda r: sums.update({r["n"]: r["sum"]}), directory="s", jobs=4)
    assert sums == {n: n for n in range(1, 9)}
    assert [job["sample"]["state"] for job in machines.jobs()] == ["certified"] * 4


@pytest.fixture
def cluster(machines):
    Path("job.yaml").write_text(JOB + "check: {replicate: 1}")
    machines.volunteer("a")
    return sheaf.connect()


def independent(tasks):
    return [{"n": 20 + n, "start": None} for n in range(tasks)]


def recomputed():
    """Returns how many tasks the samples have computed."""
    records = (json.loads(file.read_text()) for file in Path("sheaf/samples").glob("*.json"))
    return sum(len(level.get("own") or ()) for record in records for level in (record.get("levels") or {}).values())


def test_small_jobs_share_one_sample_and_one_statement(cluster, capsys):
    statement = cluster.stream("job.yaml", independent(100), lambda _: None, directory="s")
    assert statement.checked and statement.units == 100
    assert 20 <= statement.sample == recomputed() < 75  # the first 20 tasks, and then 20/n of the others
    assert capsys.readouterr().err.splitlines()[-1:] == [f"sheaf: The results are {statement}."]
    assert cluster.stream("job.yaml", [], print, directory="s") == statement  # nothing is left to do


def test_an_interrupted_stream_gives_its_statement_and_continues_it(cluster, capsys):
    def stop_at_the_third(result):
        if result.index == 3:
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        cluster.stream("job.yaml", independent(5), stop_at_the_third, directory="s", in_flight=1)
    assert capsys.readouterr().err.count("The results are") == 1 and sheaf.weakest_statement().units == 3
    assert cluster.stream("job.yaml", [], lambda _: None, directory="s").units == 5


def test_results_that_are_read_by_name_are_not_all_recomputed(cluster):
    def advance(result):
        job = json.loads((result.directory.parents[1] / "manifest.json").read_text())["job"]
        if result["sum"] == 10:
            ended.append(result.index)
            return None
        return [{"n": 1, "start": f"sheaf:{job}/{int(result.directory.name)}/out/sum"}]

    ended = []
    statement = cluster.stream("job.yaml", [{"n": 1, "start": None}] * 10, advance, directory="s")
    assert len(ended) == 10 and statement.checked and statement.units == 100
    assert statement.sample == recomputed() < 75


def test_a_stream_from_before_there_were_statements(cluster):
    def stop_at_the_third(result):
        if result.index == 3:
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        sheaf.connect(sample="off").stream("job.yaml", independent(5), stop_at_the_third, directory="s", in_flight=1)
    os.remove("s/jobs/checks.ndjson")
    seen = []
    statement = cluster.stream("job.yaml", [], lambda result: seen.append(result.index), directory="s")
    assert sorted(seen) == [3, 4, 5] and (statement.units, statement.sample) == (3, 3)  # the third is checked now


def test_colluding_liars_cannot_pass_unnoticed(machines):
    """They are honest at first, so the stream's rate has fallen when they begin to lie."""
    for name in ("liar1", "liar2"):
        machines.volunteer(name, "--lie", "100", "--lie-seed", "58", "--lie-from", "22")
    wrong = []

    def advance(result):
        if result.ok and result["sum"] != result["n"]:
            wrong.append(result.index)
        return [{"n": result["n"] + 2, "start": None}] if result.ok and result["n"] < 80 else None

    with pytest.raises(sheaf.Error) as error:
        sheaf.connect().stream("job.yaml", independent(2), advance, directory="s")
    assert error.value.code == "check_failed" and sheaf.weakest_statement().state == "refuted"

    machines.volunteer("a")
    machines.volunteer("b")
    until(lambda: all("Enrolled" in Path(f"{name}.log").read_text() for name in "ab"))  # as the error advises
    try:
        statement = sheaf.connect().stream("job.yaml", [], advance, directory="s")
    except sheaf.Error as again:
        assert wrong and "already used" in str(again)
    else:  # the first lies were caught, and their tasks have been computed again
        assert not wrong and statement.units == len(range(20, 82))


def test_a_cancelled_job_is_handed_on_as_failed(machines):
    with start() as process:
        for job in until(lambda: len(jobs := machines.jobs()) == 3 and jobs):
            subprocess.run(["sheaf", "job", "cancel", job["job"]], check=True)
        process.kill()
    machines.volunteer("a")
    machines.volunteer("b")
    ended = []
    sheaf.connect().stream("job.yaml", [], lambda result: ended.append(result.ok), directory="stream")
    assert sorted(ended) == [False] * 5 + [True]


def test_a_restart_with_more_than_a_pipe_can_hold(machines):
    """The command reports the finished jobs while the stream is still sending them."""
    Path("job.yaml").write_text(JOB + "check: {replicate: 1}")
    machines.volunteer("a")
    cluster, seen = sheaf.connect(sample="off"), []

    def stop(_):
        until(lambda: len(list(Path("s/jobs").glob("*/manifest.json"))) == 40)
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        cluster.stream("job.yaml", [{"n": 1, "start": None, "note": "x" * 8000}] * 40, stop, directory="s")
    cluster.stream("job.yaml", [], lambda result: seen.append(result.index), directory="s")
    assert sorted(seen) == list(range(1, 41))


def test_failed_tasks_are_handed_on():
    seen = []

    def retry(result):
        seen.append((result["n"], result.exit, (result.directory / "stderr").exists()))
        return [] if result.ok else [{"n": result["n"] + 1, "start": None}]

    sheaf.local().stream("job.yaml", [{"n": 13, "start": None}], retry, directory="s")
    assert seen == [(13, 3, True), (14, 0, False)]


@pytest.mark.parametrize(
    ("returned", "error"),
    [
        ([{"n": 1}], TypeError),
        ({"n": 1, "start": None}, TypeError),
        ([{"n": "a\tb", "start": None}], TypeError),
        ([{"n": 1, "start": None}, {"n": 1, "start": Path("missing")}], FileNotFoundError),
    ],
)
def test_a_mistake_in_the_function_records_nothing(returned, error):
    first, seen = [{"n": 1, "start": None}], []
    with pytest.raises(error):
        sheaf.local().stream("job.yaml", first, lambda _: returned, directory="s")
    sheaf.local().stream("job.yaml", first, lambda result: seen.append(result.index), directory="s")
    assert seen == [1]


@pytest.mark.parametrize(
    "mistake", [{"n": 1, "start": None, "index": 1}, {"n": 1, "start": "missing"}, {"n": 1}], ids=str
)
def test_the_first_task_can_be_corrected(mistake):
    with pytest.raises(sheaf.Error) as refused:
        sheaf.local().stream("job.yaml", [mistake], print, directory="s")
    assert "cluster.options" not in str(refused.value)
    sums = []
    sheaf.local().stream("job.yaml", [{"n": 2, "start": None}], lambda r: sums.append(r["sum"]), directory="s")
    assert sums == [2]


def test_an_invalid_task_fails_alone(machines):
    Path("job.yaml").write_text(JOB + "check: {replicate: 1}")
    machines.volunteer("a")
    plain, errors = {"n": 1, "start": None, "a": "", "b": "", "c": ""}, {}
    first = [plain, {**plain, "start": "missing"}, {**plain, "start": "sheaf:aaaaaaaaaaaaaaab/0/stdout"}]
    first += [{**plain, name: "x" * 7000} for name in "abc"]  # too wide for one table
    cluster = sheaf.connect(sample="off")
    cluster.stream("job.yaml", first, lambda r: errors.update({r.index: r.error}), directory="s", jobs=1)
    assert {index: bool(error) for index, error in errors.items()} == {k: k in (2, 3) for k in range(1, 7)}
    assert sum(job["levels"][0]["tasks"] for job in machines.jobs()) == 4


@pytest.mark.parametrize("value", [{1: 2}, [(1, 2)], collections.Counter()])
def test_state_that_a_restart_would_change(value):
    first, state = [{"n": 1, "start": None}], {"best": float("nan")}
    with pytest.raises(TypeError, match="after a restart"):
        sheaf.local().stream("job.yaml", first, lambda _: state.update(x=value), directory="s", state=state)
    sheaf.local().stream("job.yaml", first, lambda _: None, directory="s", state=state)
    assert list(state) == ["best"]


def test_one_process_runs_a_stream():
    def again(_):
        with pytest.raises(sheaf.Error) as refused:
            sheaf.local().stream("job.yaml", [], again, directory="s")
        codes.append(refused.value.code)

    codes = []
    sheaf.local().stream("job.yaml", [{"n": 1, "start": None}], again, directory="s")
    assert codes == ["directory"]


@pytest.mark.parametrize("line", ["split: {range: {to: 1, step: 1}}", "rounds: 2", "reduce: {program: add.wasm}"])
def test_keys_that_do_not_apply(line):
    Path("job.yaml").write_text(JOB + line)
    with pytest.raises(sheaf.Error) as refused:
        sheaf.local().stream("job.yaml", [{"n": 1, "start": None}], print, directory="s")
    assert refused.value.code == "job_file"
