"""Every way of getting results waits for their check. The cluster is real, and its volunteer is honest."""

import concurrent.futures
import dataclasses
import json
import os
import random
import shutil
import time
from pathlib import Path

import dask
import joblib
import pytest
from scipy import optimize
from test_cluster import PATIENCE, Machines, until
from test_stream import ADD

import sheaf
import sheaf.joblib
from sheaf._program import call

pytestmark = pytest.mark.filterwarnings("ignore:.* wrote files")

SQUARES = [0, 1, 4]
CACHE = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"), "sheaf")
seen = []


def square(n):
    return n * n


def grow(state, n):
    return state + n


def total(state, results):
    sheaf.report(total=sum(results))
    return sum(results)


@pytest.fixture(scope="module", autouse=True)
def machines(tmp_path_factory):
    machines = Machines()
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(tmp_path_factory.mktemp("honest"))
        patch.setenv("XDG_DATA_HOME", os.getcwd())
        patch.setenv("SHEAF_EAGER", "1")
        patch.delenv("SHEAF_SAMPLE", raising=False)
        try:
            machines.coordinator("n1")
            patch.setenv("SHEAF_SERVER", machines.urls["n1"])
            machines.volunteer("a", "--cores", "2")
            yield machines
        finally:
            for process in machines.processes.values():
                process.kill()
                process.wait()


def connect(**options):
    return sheaf.connect(**{"check": {"replicate": 1}, "progress": False, **options})


def recomputed(table):
    """Returns how many whole tasks and how many single calls the sample has computed."""
    level = json.loads(Path("sheaf/samples", f"{table.id}.json").read_text())["levels"]["0"]
    return len(level.get("own") or ()), len(level.get("parts") or ())


def test_a_sample_of_calls_takes_three_per_cent():
    table = connect().map(square, n=range(2000), chunksize=256)
    assert table.statement.state == "pending"
    assert table.results() == [n * n for n in range(2000)]
    assert dataclasses.astuple(table.statement)[:4] == ("certified", 2000, "call", 60)
    assert table.statement.checked and table.statement.certified and 0 < table.statement.wrong_at_most < 150
    whole, single = recomputed(table)
    assert whole == 0 and 60 <= single <= 62  # with the smallest and the largest result


def untidy(n, data):
    print("working on", n)
    with open(f"{n % 2}.txt", "x") as file:
        file.write(f"{n} {random.random()}")
    seen.append(n)
    return 1 / (n % 5), seen, sorted(data), os.urandom(4), time.time()


def tidy(n, data):
    return n, random.random()


NATIVE = {"native": True, "requirements": ["numpy"], "project": "forks"}
NEEDS_INDEXES = pytest.mark.skipif(not os.environ.get("SHEAF_ENVIRONMENTS"), reason="SHEAF_ENVIRONMENTS is not set")


@pytest.mark.parametrize("function", [untidy, tidy])
@pytest.mark.parametrize("options", [{}, {"reuse": True}, pytest.param(NATIVE, marks=NEEDS_INDEXES)])
def test_a_call_does_not_depend_on_its_neighbours(function, options):
    data = [{1, 2}, frozenset({3})] if function is untidy else [1, 2]
    table = connect(sample=32, **options).map(function, n=range(16), data=data, chunksize=16)
    if options is NATIVE:
        call("client", "allow", "--data=a", NATIVE["project"], "--native")
    assert (table.wait(PATIENCE).statement.sample, table.statement.wrong_at_most) == (32, 0)
    assert recomputed(table) == (0, 32)


def test_a_job_that_cannot_scatter_its_calls_is_sampled_and_retried(monkeypatch):
    """Such jobs come from earlier versions of this package."""

    def pack(job, keys):
        original(job, keys)
        keys["args"].remove("--scattered=1")

    original = sheaf._job.Job._pack
    monkeypatch.setattr(sheaf._job.Job, "_pack", pack)
    table = connect().map(lambda n: os._exit(9) if n == 1 else n, n=range(8), chunksize=4)
    assert [row.get("value") for row in table.rows()] == [0, None, 2, 3, 4, 5, 6, 7]
    assert table.statement.checked


def test_only_weaker_statements_are_printed(capsys):
    cluster, said = connect(), []
    for calls in (21, 21, 100, 21):
        statement = cluster.map(square, n=range(calls), chunksize=50).wait(PATIENCE).statement
        said.append(capsys.readouterr().err.count(f"at most {statement.wrong_at_most} ("))
    assert said == [1, 0, 1, 0]
    assert sheaf.weakest_statement().units == 100

    connect(sample="off").submit(square, 2).result(PATIENCE)
    until(lambda: sheaf.weakest_statement().state == "not_certified")
    assert str(sheaf.weakest_statement()) in until(lambda: capsys.readouterr().err)


LOSES_THE_CLUSTER = """#!/bin/sh
echo 'sheaf: Checking job abc on this machine: 1 of up to 20 tasks are recomputed, with about 5 min left.' >&2
while [ ! -e "$0.seen" ]; do sleep 0.1; done
echo '{"state": "done"}'
echo '{"ok": false, "error": "gone", "code": "unavailable"}'
"""


def test_a_check_shows_its_progress_and_must_be_finished(tmp_path, monkeypatch, capsys):
    program = tmp_path / "sheaf"
    program.write_text(LOSES_THE_CLUSTER)
    program.chmod(0o755)
    monkeypatch.setenv("SHEAF_PROGRAM", str(program))
    run = sheaf.Run("abc", "name", 1, ["job", "watch", "abc"], ["--server=unused"], None, quiet=True)
    until(lambda: "about 5 min left" in capsys.readouterr().err)
    (tmp_path / "sheaf.seen").touch()
    with pytest.raises(sheaf.Error) as caught:
        run.wait(PATIENCE)
    assert (caught.value.code, run.statement.state) == ("unavailable", "pending")


def test_local_results_need_no_check(capsys):
    cluster = sheaf.local(progress=False)
    table, run = cluster.map(square, n=2), cluster.rounds(grow, total, start=1, rounds=1, n=1)
    assert table.wait().statement.state == run.wait().statement.state == "local"
    assert str(table.statement) not in capsys.readouterr().err
    with pytest.raises(dataclasses.FrozenInstanceError):
        table.statement.state = "certified"


def test_rounds_and_chains_have_one_statement():
    cluster = connect()
    run = cluster.rounds(grow, total, start=1, rounds=2, n=[1, 2])
    later = cluster.map(square, n=run)
    assert [round["total"] for round in run] == [5, 13]
    assert (run.statement.certified, run.statement.units) == (True, 4)
    assert (later.results(), later.statement.units) == ([169], 5)


@pytest.fixture(scope="module")
def useless_cache(tmp_path_factory):
    """A cache in which the sample cannot store a job's program."""
    cache = tmp_path_factory.mktemp("cache") / "sheaf"
    cache.mkdir()
    (cache / "samples").touch()
    (CACHE / "code").mkdir(parents=True, exist_ok=True)
    (cache / "code").symlink_to(CACHE / "code")
    return cache.parent


@pytest.fixture
def unable(useless_cache, monkeypatch):
    """A connection from a machine that cannot check anything."""
    monkeypatch.setenv("XDG_CACHE_HOME", str(useless_cache))
    return connect()


def carried(read):
    with pytest.raises(sheaf.Unchecked) as caught:
        read()
    assert (caught.value.code, caught.value.statement.state) == ("unchecked", "not_certified")
    return caught.value.results


def test_every_way_of_reading_a_table(unable, tmp_path):
    table, csv = unable.map(square, n=range(3)), tmp_path / "out.csv"
    assert carried(table.results) == SQUARES
    assert carried(table.wait).results() == SQUARES
    assert carried(lambda: next(iter(table))).results() == SQUARES
    assert carried(lambda: next(table.early_rows())).results() == SQUARES
    assert [row.result() for row in carried(table.rows)] == SQUARES
    assert carried(lambda: table[2]).result() == 4
    assert carried(lambda: table["value"]) == SQUARES
    assert list(carried(table.to_pandas)["value"]) == SQUARES
    assert carried(lambda: table.to_csv(csv)) is None and csv.read_text().split() == ["n,value", "0,0", "1,1", "2,4"]
    assert "<svg" in carried(lambda: table.plot("n", "value")).svg
    assert carried(unable.job(table.id).results) == SQUARES
    assert carried(lambda: sheaf.local().map(sum, table)).results() == SQUARES
    assert carried(lambda: sheaf.local().map(lambda data: data, data=table)) == SQUARES
    assert carried(unable.map(lambda data: sum(data), data=table).results) == [5]

    call("job", "fetch", table.id, "--out", str(tmp_path / "fetched"), "--sample=off")
    assert carried(lambda: sheaf.local().job(tmp_path / "fetched")).results() == SQUARES

    assert [row.result() for row in table.rows(wait=False)] == SQUARES
    assert "<svg" in table.plot("n", "value", wait=False).svg
    assert table.done() and table.state == "done" and not table.statement.checked and repr(table)
    call("job", "publish", table.id)
    for accepting in (connect(sample="off"), connect(account="stranger.key")):
        accepted = accepting.job(table.id)
        assert (accepted.results(), accepted.statement.state) == (SQUARES, "not_certified")


def test_every_way_of_reading_a_run(unable):
    run = unable.rounds(grow, total, start=1, rounds=2, n=[2, 1])  # no earlier rounds can be reused
    assert carried(lambda: next(iter(run)))[0]["total"] == 5
    assert carried(run.result) == 13
    assert carried(run.wait).result() == 13
    assert carried(carried(run.rounds)[0].result) == 5
    assert carried(run.curve) == run.curve(wait=False) == {"round": [1, 2], "total": [5, 13]}
    assert list(carried(run.to_pandas)["total"]) == [5, 13]
    assert "<svg" in carried(run.plot).svg


def test_every_way_of_using_an_executor(unable):
    futures = [unable.submit(square, n) for n in range(3)]
    failing = unable.submit(int, "x")
    assert sorted(carried(future.result) for future in concurrent.futures.as_completed(futures)) == SQUARES
    assert isinstance(failing.exception(), ValueError)
    assert list(carried(lambda: next(unable.map(square, range(3))))) == SQUARES
    assert carried(lambda: next(unable.map(square, [2], buffersize=1))) == 4


def test_every_other_library(unable):
    with joblib.parallel_config(backend="sheaf", cluster=unable):
        assert carried(lambda: joblib.Parallel()([joblib.delayed(square)(2)])).results() == [4]
        carried(lambda: next(joblib.Parallel(return_as="generator_unordered")([joblib.delayed(square)(2)])))
    carried(lambda: dask.delayed(square)(2).compute(scheduler=unable))
    carried(lambda: optimize.brute(square, [(0, 1)], Ns=2, workers=unable, finish=None))


def test_a_stream_hands_on_nothing_unchecked(unable, tmp_path):
    shutil.copy(ADD, tmp_path)
    (tmp_path / "job.yaml").write_text('program: add.wasm\nargs: ["{n}"]\ncheck: {replicate: 1}')

    def run(sample):
        cluster = sheaf.connect(sample=sample)
        return cluster.stream(tmp_path / "job.yaml", [{"n": 7}], sums.append, directory=tmp_path / "s")

    sums = []
    for _ in range(2):
        assert carried(lambda: run(None)) is None and not sums
    assert run("off").state == "not_certified" and sums[0]["sum"] == 7


def test_files_are_not_gathered_unchecked(unable, tmp_path):
    table = unable.options(gather=tmp_path / "files").map(lambda n: Path("a.txt").write_text("a"), n=1)
    assert carried(table.results) == [1]
    assert not (tmp_path / "files").exists()


def test_lost_calls_are_repeated_without_a_check(unable):
    table = unable.map(lambda n: os._exit(9) if n == 1 else n, n=range(3), chunksize=3)
    assert [row.get("value") for row in carried(table.rows)] == [0, None, 2]


def test_a_stopped_run_says_why(unable):
    with pytest.raises(sheaf.Stopped, match="ZeroDivisionError"):
        unable.rounds(grow, lambda state, results: 1 / 0, start=1, rounds=2, n=1).result(PATIENCE)


def test_the_remedy_is_spelled_for_python(unable, monkeypatch):
    monkeypatch.setattr(sheaf._program, "json", json)  # without scrambling
    with pytest.raises(sheaf.Unchecked, match=r'sheaf.connect\(sample="off"\)') as caught:
        unable.map(square, n=1).wait(PATIENCE)
    assert "--sample" not in str(caught.value)
    assert str(caught.value.statement).startswith("NOT checked: ")


# This test comes last, since the volunteer hears of the cancellations only minutes later.
def test_stopping_does_not_need_a_check(unable):
    def endless_unless_first(n):
        while n:
            pass
        return n

    with unable:
        unable.map(square, n=1)
    cluster = connect()
    run = cluster.rounds(grow, total, start=1, rounds=1000, n=1)
    until(lambda: run.rounds(wait=False))
    run.cancel()
    assert run.state == "cancelled" and carried(run.curve)["total"][0] == 2

    table = cluster.options(limits={"work": "100T"}).map(endless_unless_first, n=range(2), chunksize=1)
    until(lambda: table.rows(wait=False))
    table.cancel()
    assert table.state == "cancelled" and [row.ok for row in carried(table.rows)] == [True, False]
