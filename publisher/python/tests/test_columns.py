"""No column is emptied, renamed or rounded without a word."""

import math

import numpy as np
import pandas
import pytest

import sheaf


def test_a_result_named_like_a_parameter(native_cluster):
    table = native_cluster.map(lambda steps: {"steps": min(steps, 20), "steps_": 0}, steps=[10, 100])
    with pytest.warns(RuntimeWarning, match="'steps' is in the column 'steps__'"):
        assert table.to_pandas().to_dict("list") == {"steps": [10, 100], "steps__": [10, 20], "steps_": [0, 0]}
    assert [row["steps__"] for row in table.rows()] == [10, 20]


@pytest.mark.parametrize("large", [2**60 + 1, -(2**60) - 1, 2**63 + 1, 2**80 + 1, np.uint64(2**60 + 1)])
@pytest.mark.parametrize("other", [None, 0.5, math.nan, -1])
def test_large_integers_stay_exact(native_cluster, large, other):
    frame = native_cluster.map(lambda x: x, x=[large, other]).to_pandas()
    assert int(frame["x"][0]) == int(frame["value"][0]) == large


def test_csv_has_every_digit_and_spares_inputs(native_cluster, tmp_path):
    (tmp_path / "in.csv").write_text("kept")
    table = native_cluster.options(inputs=tmp_path / "in.csv").map(lambda n: [np.ones(n) / 3], n=2000)
    table.to_csv(tmp_path / "out.csv")
    assert (tmp_path / "out.csv").read_text().count(str(1 / 3)) == 2000
    with pytest.raises(ValueError, match="is an input"):
        table.to_csv(tmp_path / "in.csv")


def test_dates_and_gaps_in_a_data_frame(capsys):
    days = pandas.to_datetime(["2024-03-01", None]).tz_localize("Europe/Paris")
    frame = pandas.DataFrame({"day": days, "span": days - days, "index": [1.5, math.nan]})
    table = sheaf.local(progress=False).map_rows(lambda day, span, index: f"{day} {span} {index}", frame)
    assert table.results() == ["2024-03-01 00:00:00+01:00 0:00:00 1.5", "None None nan"]
    assert ".csv" not in capsys.readouterr().err


def test_nanoseconds_are_refused_at_once():
    with pytest.raises(sheaf.CannotTravel, match="^day cannot be sent"):
        sheaf.local().map_rows(lambda day: day, pandas.DataFrame({"day": [pandas.Timestamp(1)]}))


def test_ambiguous_frames_are_refused():
    with pytest.raises(sheaf.CannotTravel, match="data is a DataFrame.*map_rows"):
        sheaf.local().map("model.py", data=pandas.DataFrame({"a": [1]}))
    with pytest.raises(ValueError, match="several columns are named a"):
        sheaf.local().map_rows(lambda a: a, pandas.DataFrame([[1, 2]], columns=["a", "a"]))
