"""The sample that certifies a job, on a real cluster whose volunteers lie."""

import concurrent.futures
import os
import signal
import time

import pytest
from test_cluster import PATIENCE, Machines, until

import sheaf

SQUARES = [n * n for n in range(4)]
SAMPLE_LINE = "Sample on this machine:"


def square(n):
    return n * n


@pytest.fixture(scope="module")
def all_machines(tmp_path_factory):
    machines = Machines()
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(tmp_path_factory.mktemp("liars"))
        patch.setenv("XDG_DATA_HOME", os.getcwd())
        patch.setenv("SHEAF_EAGER", "1")
        patch.delenv("SHEAF_SAMPLE", raising=False)
        try:
            machines.coordinator("n1")
            patch.setenv("SHEAF_SERVER", machines.urls["n1"])
            for name in ("liar1", "liar2"):
                machines.volunteer(name, "--lie", "100", "--lie-seed", "1")
            yield machines
        finally:
            for process in machines.processes.values():
                process.kill()
                process.wait()


@pytest.fixture
def connect(all_machines, request):
    """Connects with a new account, since a conviction holds for all jobs of one publisher."""
    return lambda **options: sheaf.connect(account=f"{request.node.name}.key", **options)


# The first tests have only the liars. Honest volunteers join in test_wrong_results_are_replaced.


def test_without_a_sample_the_liars_win(connect, capsys):
    cluster = connect(sample=0)
    table = cluster.map(square, n=range(4)).wait(PATIENCE)
    assert [row.get("value") for row in table] != SQUARES
    assert cluster.job(table.id).wait(PATIENCE).state == "done"
    assert SAMPLE_LINE not in capsys.readouterr().err


def test_everybody_lies(connect):
    cluster = connect()
    table, future = cluster.map(square, n=range(4)), cluster.submit(square, 3)
    run = cluster.rounds(lambda state, n: state + n, lambda state, results: sum(results), start=1, rounds=1, n=[1, 2])
    for read in (
        lambda: future.result(PATIENCE),
        table.results,
        lambda: table[0],
        lambda: next(iter(table)),
        lambda: table.rows(wait=False),
        run.result,
        lambda: next(iter(run)),
        lambda: run.curve(wait=False),
    ):
        with pytest.raises(sheaf.Error) as caught:
            read()
        assert caught.value.code == "check_failed"
        assert "may still be running" not in str(caught.value)
    assert table.state == run.state == "stopped"
    assert table.statement.state == run.statement.state == sheaf.weakest_statement().state == "refuted"
    table.cancel()


def test_wrong_results_are_replaced(all_machines, connect, capsys, monkeypatch):
    monkeypatch.setattr(sheaf._table, "HOLD", PATIENCE)
    cluster = connect()
    table, in_order = cluster.map(square, n=range(4)), cluster.map(square, range(4))
    future = cluster.submit(square, 3)
    until(lambda: "came out differently" in capsys.readouterr().err)
    for name in ("honest1", "honest2"):
        all_machines.volunteer(name, "--cores", "2")
    assert sorted(row.result() for row in table) == table.results() == list(in_order) == SQUARES
    assert future.result(PATIENCE) == 9


def test_the_sample_is_reported_once(all_machines, connect, capsys):
    for name in ("liar1", "liar2"):
        all_machines.processes[name].send_signal(signal.SIGTERM)
        all_machines.processes[name].wait()
    cluster = connect(sample=2)
    for _ in range(2):
        cluster.map(square, n=range(4), chunksize=1).plot("n", "value")
        said = capsys.readouterr().err
        assert (said.count(SAMPLE_LINE), said.count("2 of 4 tasks were recomputed")) == (1, 1)

    assert [cluster.submit(square, n).result(PATIENCE) for n in range(4)] == SQUARES
    assert capsys.readouterr().err.count(SAMPLE_LINE) == 0  # their statements are stronger

    run = cluster.rounds(lambda state, n: state + n, lambda state, results: sum(results), start=1, rounds=2, n=[1, 2])
    assert [round.result() for round in run] == [5, 13]
    assert capsys.readouterr().err.count(SAMPLE_LINE) == 1


def test_a_bad_size_is_refused(connect):
    with pytest.raises(sheaf.Error) as caught:
        connect(sample=-1).map(square, n=1)
    assert caught.value.code == "usage"


def test_zip_hears_of_a_withdrawn_row(connect):
    table = connect().map(square, n=range(2), chunksize=1).wait(PATIENCE)
    with pytest.raises(sheaf.Error, match="1 of the rows"):
        for _, row in zip(range(2), table.early_rows()):
            table._read({"index": row.index, "state": "waiting"})


# This test comes last, since the volunteers hear of the cancellation only minutes later.
def test_only_early_rows_come_before_the_check(connect, monkeypatch):
    def endless_unless_first(n):
        while n:
            pass
        return "found"

    monkeypatch.setattr(sheaf._table, "HOLD", 0.1)
    table = connect(limits={"work": "100T"}).map(endless_unless_first, n=range(2), chunksize=1)
    until(lambda: table.rows(wait=False))  # tasks start in any order, so each volunteer needs a core for both
    first = concurrent.futures.ThreadPoolExecutor().submit(next, iter(table))
    rows = table.early_rows()
    assert next(rows).result() == "found"
    with pytest.raises(concurrent.futures.TimeoutError):
        next(table._in_order(time.monotonic() + 1))
    assert table.state == "running" and not first.done()

    table.cancel()
    assert first.result(PATIENCE).result() == "found" and table.statement.checked
    table._read({"index": 0, "state": "waiting"})  # what a conviction does
    with pytest.raises(sheaf.Error, match="1 of the rows") as caught:
        next(rows)
    assert caught.value.code == "check_failed"
