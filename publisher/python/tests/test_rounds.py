"""Rounds, and jobs that take other jobs' results, on this machine's cores."""

import dataclasses

import numpy as np
import pytest

import sheaf


@dataclasses.dataclass
class Model:
    weights: np.ndarray
    seen: int = 0


def train(model, shard, round):
    assert isinstance(model, Model)
    return model.weights + shard * round


def average(model, results, round):
    weights = sum(results) / len(results)
    sheaf.report(mean=weights.mean(), twice=2 * round)
    if weights[0] >= 1.5:
        sheaf.enough()
    return dataclasses.replace(model, weights=weights, seen=model.seen + len(results))


def test_rounds_until_enough_and_again(tmp_path):
    def start():
        cluster = sheaf.local(out=tmp_path / "run")
        return cluster.rounds(train, average, start=Model(np.zeros(150_000)), rounds=9, shard=range(2))

    run = start()
    assert [(round.number, round["mean"], round.reused) for round in run] == [(1, 0.5, False), (2, 1.5, False)]
    model = run.result()
    assert (type(model), model.seen, set(model.weights), len(model.weights)) == (Model, 4, {1.5}, 150_000)
    assert run.to_pandas().to_dict("list") == {"round": [1, 2], "mean": [0.5, 1.5], "twice": [2, 4]}
    assert "<svg" in run.plot().svg
    assert repr(run) == "train: 2 of 2 rounds, mean 1.5, twice 4, done"

    assert [round.reused for round in start()] == [True, True]
    found = sheaf.local().job(tmp_path / "run")
    with pytest.warns(sheaf.TravelWarning, match="Model came back as SimpleNamespace"):
        assert (found.curve(), found.rounds()[0].result().seen) == (run.curve(), 2)


def test_results_of_other_jobs():
    cluster = sheaf.local()
    squares = cluster.map(lambda n: n * n, n=[2, 3])
    run = cluster.rounds(
        lambda state, data: state + data, lambda _, results: results[0], start=[], rounds=1, data=squares
    )
    assert cluster.map(lambda state: sum(state), state=run).results() == [13]
    assert run.curve() == {"round": [1]}


@pytest.mark.parametrize(
    ("work", "combine", "said"),
    [
        (lambda state, n: 1 / n, max, r"(?s)task 0 \(n=0\).*1 / n.*ZeroDivisionError"),
        (lambda state, n: n, lambda state, results: results[2], r"(?s)combine failed.*results\[2\].*IndexError"),
        (lambda state, n: n, lambda state, results: state, "Have combine call sheaf.enough"),
    ],
)
def test_stopped(work, combine, said):
    run = sheaf.local().rounds(work, combine, start=0, rounds={"at_most": 1}, n=range(2))
    with pytest.raises(sheaf.Stopped, match=said) as caught:
        run.result()
    assert repr(run) == str(caught.value)
    assert caught.value.cause == ("never_enough" if "enough" in said else "round_failed")
    assert len(run.rounds(wait=False)) == ("enough" in said)


@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        ({"rounds": 0, "shard": 1}, "rounds must be .* got 0"),
        ({"shards": 1}, r"train\(\) cannot be called with state, shards, round"),
        ({"shard": 1, "round": 1}, "rename the parameter"),
        ({"shard": range(5000)}, "limited to 4,096 tasks"),
        ({"shard": 1, "start": range(3)}, "type range cannot travel"),
    ],
)
def test_mistakes_are_told_at_once(wrong, said):
    with pytest.raises((TypeError, ValueError), match=said):
        sheaf.local().rounds(train, average, **{"start": 0, "rounds": 2, **wrong})
