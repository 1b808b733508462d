"""Functions that use pandas, matplotlib, scipy and scikit-learn in WebAssembly, with any versions installed here.

The tests need the large runtimes beside $SHEAF_PYTHON. With $SHEAF_SCIENCE set, they fail instead of being skipped.
"""

import datetime
import io
import os
import random
from pathlib import Path

import pytest

if not os.environ.get("SHEAF_SCIENCE"):
    if not (Path(os.environ.get("SHEAF_PYTHON", "")).parent / "python-science.wasm").exists():
        pytest.skip("needs the large runtimes", allow_module_level=True)
    pytest.importorskip("sklearn")

import joblib
import numpy as np
import pandas as pd
from scipy import integrate, interpolate, optimize, sparse, spatial, stats
from scipy.special import erf
from sklearn import base, ensemble, linear_model, model_selection, neighbors, pipeline, preprocessing, svm

import sheaf
import sheaf.joblib
from sheaf import _stack

pytestmark = pytest.mark.filterwarnings("error::sheaf.TravelWarning", "ignore:tasks get .* instead of")

cluster = sheaf.local(progress=False, chunksize=100)
X = np.random.default_rng(0).normal(size=(60, 3))
Y = (X[:, 0] + X[:, 1] ** 2 > 1).astype(int)
LIMIT = 1


def frame():
    days = pd.to_datetime(["2024-03-30", None, "2024-04-01"])
    columns = {
        "number": [1, 2, 2**40],
        "day": days,
        "zoned": days.tz_localize("Europe/Paris"),
        "utc": days.tz_localize("UTC"),
        "span": days - days[0],
        "month": days.to_period("M"),
        "grade": pd.Categorical(["b", None, "a"], ["b", "a"], ordered=True),
        "bin": pd.cut([1, 2, 3], 2),
        "text": ["é", np.nan, ""],
        "string": pd.array(["a", None, "c"], "string[python]"),
        "count": pd.array([1, None, 3], "Int64"),
        "flag": pd.array([True, None, False]),
        "mixed": [1, "a", datetime.date(2024, 1, 1)],
    }
    return pd.DataFrame(columns)


def test_frames_travel_both_ways():
    monthly = pd.date_range("2024", periods=3, freq=pd.offsets.MonthEnd(), tz="Asia/Tokyo")
    frames = [frame(), frame().set_index(["grade", "zoned", "text"]), frame().set_index(monthly), frame()[:0]]
    scalars = [pd.Timestamp(1, tz="Europe/Paris"), pd.Timedelta(1), pd.NaT, pd.NA, pd.Period("2024-01")]
    *got, series, others = cluster.map(lambda x: x, [*frames, frame()["zoned"], scalars])
    for one, want in zip(got, frames):
        pd.testing.assert_frame_equal(one, want)
    pd.testing.assert_series_equal(series, frame()["zoned"])
    assert repr(others) == repr(scalars)


def test_each_call_changes_its_own_frame():
    def f(data, row):
        data.iloc[row] = data.iloc[2]
        data["made"] = data["number"].map({1: "one"})
        return data, data.query("number > @LIMIT").groupby("grade", observed=True)["count"].sum()

    for row, (data, sums) in enumerate(cluster.map(f, data=frame(), row=[0, 1]).results()):
        pd.testing.assert_frame_equal(data, f(frame(), row)[0])
        pd.testing.assert_series_equal(sums, f(frame(), row)[1])


def test_pyarrow_strings():
    pyarrow = pytest.importorskip("pyarrow")
    columns = [pd.Series(["a", None], dtype=kind) for kind in ("string[pyarrow]", pd.ArrowDtype(pyarrow.string()))]
    for got in cluster.map(lambda column: column.str.upper(), columns):
        pd.testing.assert_series_equal(got, pd.Series(["A", None], dtype="string[python]"))
    with pytest.raises(sheaf.CannotTravel, match="requirements=.*pyarrow"):
        cluster.submit(len, pd.Series([1], dtype="int64[pyarrow]"))


def test_each_call_gets_the_smallest_runtime():
    def loaded():
        return [name for name in ("pandas", "scipy") if os.path.isdir("/site/" + name)]

    def draw():
        import matplotlib.pyplot as plt

        out = io.BytesIO()
        plt.plot([1, 2])
        plt.savefig(out)
        return out.getvalue()[1:4], loaded()

    futures = [cluster.submit(f) for f in (draw, lambda: (erf(0), loaded()), lambda: (np.sign(2), loaded()))]
    assert [future.result() for future in futures] == [(b"PNG", ["pandas"]), (0, ["pandas", "scipy"]), (1, [])]


def test_sparse_matrices():
    layouts = "bsr", "coo", "csc", "csr", "dia", "dok", "lil"
    given = [kind(X[:3]).asformat(layout) for kind in (sparse.csr_array, sparse.csr_matrix) for layout in layouts]
    for want, (known, got) in zip(given, cluster.map(lambda m: (sparse.issparse(m), m * 2), given)):
        assert known and type(got) is type(want) and (got.toarray() == 2 * X[:3]).all()


def test_scipy():
    tree, frozen, best = spatial.KDTree(X, 4), stats.gamma(2, scale=3), optimize.minimize(optimize.rosen, [0, 0])
    cases = [
        (lambda: optimize.minimize(optimize.rosen, best.x, method="L-BFGS-B"), lambda found: found.x.round(3)),
        (lambda: integrate.solve_ivp(lambda t, y: -y, (0, 1), [1], dense_output=True), lambda found: found.sol(0.5)),
        (lambda: stats.ttest_ind(X[:, 0], X[:, 1]), lambda found: [found.pvalue, *found.confidence_interval()]),
        (lambda: tree.query(X + 0.3, 2), np.array),
        (lambda: frozen.cdf(2), float),
    ]
    if not _stack.other_version("scipy"):
        spline, mesh = interpolate.CubicSpline(range(60), X), interpolate.LinearNDInterpolator(X, Y)
        cases += [(lambda: spline(2.5), list), (lambda: mesh(X / 2), list)]
        stable = stats.levy_stable(1.5, 0.5)
        stable.parameterization = "S0"
        cases.append((lambda: stable.pdf(1), float))
        cases += [(lambda: stats.linregress(X[:, 0], X[:, 1]), lambda found: [*found, found.intercept_stderr])]
    for (f, read), got in zip(cases, cluster.map(lambda f: f(), [f for f, _ in cases])):
        assert type(got) is type(f())
        np.testing.assert_allclose(read(got), read(f()))


def test_scipy_as_the_caller():
    def solve(workers):
        options = {"maxiter": 0, "popsize": 2, "seed": 1, "updating": "deferred", "polish": False}
        return optimize.differential_evolution(lambda x: erf(x[0]), [(0, 1)], workers=workers, **options).fun

    assert solve(cluster) == pytest.approx(solve(1))


class Shift(base.TransformerMixin, base.BaseEstimator):
    def fit(self, data, y=None):
        self.least_ = data.min()
        return self

    def transform(self, data):
        return data - self.least_


def models():
    return [
        pipeline.make_pipeline(Shift(), preprocessing.StandardScaler(), linear_model.LogisticRegression(C=3)),
        ensemble.RandomForestClassifier(3, random_state=0),
        ensemble.GradientBoostingClassifier(n_estimators=3, random_state=0),
        ensemble.HistGradientBoostingClassifier(max_iter=3),
        neighbors.KNeighborsClassifier(leaf_size=4),
        svm.SVC(),
    ]


def test_estimators_are_fitted_in_tasks():
    def f(model):
        return model.fit(X, Y).predict(X).tolist()

    assert cluster.map(f, model=models()).results() == list(map(f, models()))
    with pytest.raises(TypeError, match="return its scores"):
        cluster.submit(lambda: svm.SVC().fit(X, Y)).result()


def test_fitted_estimators():
    def f(model):
        return getattr(model, "predict_proba", model.predict)(X + 0.2)

    fitted = [model.fit(X, Y) for model in models()]
    if _stack.other_version("sklearn"):
        for model in fitted:
            with pytest.raises(sheaf.CannotTravel, match=r'a fitted .* requirements=\["scikit-learn"'):
                cluster.map(f, model=model)
        return
    for model, got in zip(fitted, cluster.map(f, fitted)):
        np.testing.assert_allclose(got, f(model))


def test_a_search_with_joblib():
    def search():
        found = model_selection.GridSearchCV(svm.SVC(), {"C": [0.1, 10]}, cv=2, scoring="accuracy")
        return found.fit(pd.DataFrame(X, columns=list("abc")), Y).cv_results_["mean_test_score"].tolist()

    want = search()
    with joblib.parallel_config(backend="sheaf", cluster=cluster):
        try:
            assert search() == want
        except sheaf.CannotTravel as error:  # since 1.9, a search sends itself along
            assert _stack.other_version("sklearn") and "requirements=" in str(error)


def test_packing_changes_no_result_and_calls_draw_their_own_numbers():
    frozen = stats.norm(1)

    def f(n):
        from sklearn.mixture import GaussianMixture  # which the runtime does not start with

        assert not hasattr(GaussianMixture, "seen") and pd.get_option("display.max_rows") == 60
        GaussianMixture.seen = pd.options.display.max_rows = 1
        sampled = tuple(pd.Series(range(99)).sample(9)), tuple(model_selection.train_test_split(range(99))[1])
        return random.random(), np.random.rand(), np.random.default_rng().random(), frozen.rvs(), *sampled

    packed, single = (cluster.options(seed=1).map(f, n=range(3), chunksize=size) for size in (3, 1))
    assert packed.results() == single.results()
    assert packed._calls_in_first_task == 3 and not os.path.exists(f"{packed.id}/retries")
    assert len({drawn for result in packed.results() for drawn in result}) == 3 * 6


def test_a_library_stays_loaded_for_later_calls():
    def f(n):
        import sklearn

        before = "mixture" in vars(sklearn)
        import sklearn.mixture

        return before

    assert cluster.map(f, n=range(2)).results() == [False, True]


def test_rounds():
    run = cluster.rounds(lambda state, x: state + x, lambda _, parts: sum(parts), start=pd.Series([1]), rounds=2, x=3)
    assert run.result().equals(pd.Series([7]))
