"""Which libraries a job asks of its runtime. No test here needs a large runtime."""

import re
import sys
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from scipy import optimize, sparse, special, stats

import sheaf
from sheaf import _job, _stack

pytestmark = pytest.mark.filterwarnings("error::sheaf.TravelWarning", "ignore:tasks get .* instead of")

DAY = pd.Timestamp("2024-01-01")


@pytest.fixture
def cluster(monkeypatch):
    """A cluster whose `map` returns the written job instead of running it."""

    def write(self, job):
        job.write({"seed": 0, **self._options})
        return job

    monkeypatch.setattr(sheaf.Cluster, "_start", write)
    return sheaf.local()


def imports(job, file="own-modules/_sheaf_wanted.py"):
    path = job.folder / file
    return " ".join(re.findall(r"^import (\w+)$", path.read_text(), re.MULTILINE)) if path.exists() else ""


def test_the_libraries_are_those_of_the_runtimes():
    source = (Path(__file__).parents[3] / "addons/cpython/stack.go").read_text()
    rows = re.findall(r'\{"(\w+)", "([\d.]+)", software\.(?:Data|Science), \[\]string\{(.*?)\}', source)
    want = {top: (name.replace("_", "-"), version) for name, version, tops in rows for top in re.findall(r"\w+", tops)}
    assert want == _stack.LIBRARIES


@pytest.mark.parametrize(
    ("text", "wanted", "required"),
    [
        ("import numpy, pandas\ndef f(x: pandas.Series): return numpy.sum(x)", "", ""),
        ("from scipy.optimize import rosen\ndef f(x): return rosen(x)", "", ""),
        ("import pandas as pd\ndef f(x): return pd.Series(x)", "pandas", "pandas"),
        ("from pandas import Series\nS = Series([1])\ndef f(x): return S[x]", "pandas", "pandas"),
        ("import scipy\ndef f(x): return scipy.integrate.quad(abs, 0, x)", "scipy", "scipy"),
        ("from scipy import special\ndef f(x): return special.erf(x)", "scipy", "scipy"),
        ("def f(x):\n    import pandas", "pandas", ""),
        ("def f(x):\n    if x: x = 2\n    import matplotlib.pyplot as plt", "matplotlib", ""),
        ("def f(x):\n    from sklearn.svm import SVC", "scipy sklearn", ""),
        ("def f(x):\n    import later", "scipy", ""),
        ("def f(x):\n    import only_in_packages", "only_in_packages", ""),
        ("import later\ndef f(x): return later.g(x)", "scipy", "scipy"),
    ],
)
def test_code(cluster, project, text, wanted, required):
    project.write("later", "from scipy.special import erf\ndef g(x): return erf(x)")
    job = cluster.map(project.load("script", text).f, x=1)
    assert (imports(job), imports(job, "__main__.py")) == (wanted, required)
    assert not job.luggage.modules.carried()


@pytest.mark.parametrize(
    ("value", "wanted"),
    [
        ([np.ones(2), np.exp, np.random.seed, DAY, pd.NA], ""),
        (pd.DataFrame({"a": ["text"]}), "pandas"),
        ([pd.Period("2024"), pd.Interval(0, 1)], "pandas"),
        (sparse.eye(2), "scipy"),
        (stats.norm(1), "scipy"),
        ({"a": special.erf, "b": pd.Index([1])}, "pandas scipy"),
    ],
)
def test_parameters(cluster, value, wanted):
    assert imports(cluster.map_rows(lambda x: x, [{"x": value}])) == wanted


@pytest.mark.parametrize("body", ["try: import pandas\n    except ImportError: pass", "if x: import pandas"])
def test_an_optional_import_needs_packages(cluster, project, body):
    f = project.load("script", "def f(x):\n    " + body).f
    with pytest.warns(sheaf.TravelWarning, match=re.escape('packages=["pandas"]')):
        assert imports(cluster.map(f, x=1)) == ""
    assert imports(cluster.options(packages=["pandas>=2"]).map(f, x=1)) == "pandas"


def test_the_users_module_of_the_same_name(cluster, project, monkeypatch):
    monkeypatch.delitem(sys.modules, "pylab", raising=False)
    own = project.load("pylab", "def g(x): return x")
    assert imports(cluster.map(lambda x: own.g(x), x=1)) == ""


def test_a_late_parameter_decides_for_the_whole_job(cluster):
    def f(day, data):
        return optimize.rosen(data)

    small, large = (cluster.map(f, day=DAY, data=[data]) for data in (1, [sparse.eye(2), pd.Series([1])]))
    for sign in b"def rosen", b"\x08datetime":
        assert sign in small.luggage.pickles() and sign not in large.luggage.pickles()


def test_calls_share_a_job_only_with_the_same_libraries(monkeypatch):
    def refuse(self, job, batch):
        raise sheaf.Error(" ".join(job.luggage.modules.stack))

    monkeypatch.setattr(sheaf.Cluster, "_start", refuse)
    cluster = sheaf.local()
    futures = [cluster.submit(*call) for call in [(abs, 1), (len, pd.Series([1])), (special.erf, 1), (abs, 2)]]
    assert [str(future.exception(60)) for future in futures] == ["", "pandas", "scipy", ""]


def test_a_job_gets_the_libraries_of_the_job_that_it_reads(cluster):
    remote, earlier = sheaf.Cluster(["--server=unused"], None, {}), object.__new__(sheaf.Run)
    earlier.id, earlier._server = "earlier", remote._server
    earlier._job = _job.Job(lambda x: x, "x", None, grid=True, stack=frozenset(["pandas"]))
    assert imports(remote.map(lambda x: x, x=earlier)) == "pandas"


def test_another_version_is_reported(native_cluster, monkeypatch):
    def f(x):
        import pandas

        return pandas.removed

    monkeypatch.setattr(pd, "__version__", "2.2.3")
    told = r'tasks get pandas [\d.]+ instead of 2.2.3, .* requirements=\["pandas"\]'
    with pytest.warns(sheaf.TravelWarning, match=told), pytest.raises(AttributeError, match=told):
        native_cluster.map(f, x=1).results()
    with pytest.raises(sheaf.CannotTravel, match=r'Sparse.* from version 2.2.3; pass requirements=\["pandas"'):
        sheaf.what_travels(len, pd.Series([1], dtype="Sparse[int]"))
    monkeypatch.setattr(pd, "__version__", _stack.LIBRARIES["pandas"].version + "1")
    assert not _stack.difference(["pandas"])


def test_numba(capsys, monkeypatch):
    numba = pytest.importorskip("numba")
    monkeypatch.setattr(sheaf._program, "_said_once", set())
    half = numba.vectorize(["int64(int64)"])(lambda n: n / 2)

    @numba.njit
    def factorial(n):
        return n * factorial(n - 1) if n else 1

    def f(n):
        return half(np.array([factorial(k) for k in numba.prange(n)])).tolist(), sys.platform

    assert sheaf.local().map(f, n=4).results() == [([0, 0, 1, 3], "wasi")]
    with pytest.raises(sheaf.CannotTravel, match=re.escape('requirements=["numba"]')):
        sheaf.what_travels(f, numba.guvectorize("()->()")(lambda a, out: None))
    assert capsys.readouterr().err.count("much faster") == 1


def test_numba_function_that_is_decorated_before_its_variables_arrive(project):
    pytest.importorskip("numba")
    text = """
        import numba, numpy as np

        @numba.njit("i8(i8)")
        def draw(n):
            np.random.seed(1)
            return draw(n - 1) if n else np.random.negative_binomial(30, 0.4)
    """
    draw = project.load("recursive", text).draw
    assert sheaf.local().map(lambda n: draw(n), n=2).results() == [draw(2)]
