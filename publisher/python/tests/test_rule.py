"""Where a task cannot give what a plain call gives, or would publish too much, the user is told."""

import collections
import dataclasses
import decimal
import errno
import json
import math
import os
import random
import subprocess
import sys

import mpmath
import numpy as np
import pytest

import sheaf
from sheaf import _values
from sheaf._luggage import Luggage

pytestmark = pytest.mark.filterwarnings("error::sheaf.TravelWarning")


def test_only_what_is_read_travels(native_cluster, project):
    settings = project.load("settings", "DAYS = 10\nPASSWORD = 'hunter22'\ndef unused(): return 'private'")
    settings.DAYS = 365

    def simulate(x):
        return x * settings.DAYS

    assert sheaf.what_travels(simulate, x=2) == {"simulate": "function", "settings.DAYS": "365", "x": "2"}
    table = native_cluster.map(simulate, x=2)
    assert table.results() == [730]
    sent = b"".join(file.read_bytes() for file in table._job.folder.rglob("*") if file.is_file())
    assert not [text for text in (b"hunter22", b"'private'", bytes(project.folder)) if text in sent]


def test_a_module_that_cannot_travel_is_imported(native_cluster, project):
    text = "import threading\nLOCK = threading.Lock()\ndef f(x):\n    with LOCK: return x"
    guarded = project.load("guarded", text)
    with pytest.warns(sheaf.TravelWarning, match="LOCK .* Tasks import guarded from the files"):
        assert native_cluster.map(lambda x: guarded.f(x), x=1).results() == [1]


def test_objects_that_are_pickled_by_name(native_cluster, project):
    text = (
        "import typing\nId = typing.NewType('Id', int)\nclass One:\n    def __reduce__(self): return 'ONE'\nONE = One()"
    )
    names = project.load("names", text)
    assert native_cluster.map(lambda x: names.Id(x), x=1).results() == [1]
    with pytest.warns(sheaf.TravelWarning, match="names.ONE .* by its name"):
        assert native_cluster.map(lambda x: x is names.ONE, x=names.ONE).results() == [True]


def test_modules_that_tasks_import_first(project):
    project.write("kit.__init__", "SIZE = 1")
    project.write("kit.late", "import kit\nSIZE = kit.SIZE")
    project.write("lone", "from kit import SIZE")
    text = "import importlib\ndef f(name):\n    import lone\n    return importlib.import_module('kit.' + name).SIZE, lone.SIZE"
    main = project.load("kit.main", text)
    sys.modules["kit"].SIZE = 2
    assert sheaf.local().map(main.f, name="late").results() == [(2, 2)]


@pytest.mark.parametrize(
    ("text", "told"),
    [
        ("API_KEY = 'abc123def'\nf = lambda: API_KEY", "API_KEY looks like a secret"),
        ("C = {'db': {'password': 'hunter22'}}\nf = lambda: C", "password in C looks"),
        ("URLS = ['postgres://me:pw@db/x']\nf = lambda: URLS", "URLS looks"),
        ("def f():\n    token = 'abc123def'", "token in the source of f looks"),
        ("def f(secret='ab' * 9): pass", "secret looks"),
        ("import os\nf = lambda: os.environ.get('PATH')", "reads the environment variable PATH"),
        ("f = lambda name: globals().get(name)", "looks up variables with globals"),
        ("import random\nrng = random.Random(1)\nf = lambda n: rng.seed(n)", "copies of the random generator in rng"),
        ("import random\nmodel = [2, random.Random(1)]\nf = lambda: model[0].power", "copies of the random"),
        ("import random\nrandom.seed(1)\nf = lambda: random.random()", "called outside the function"),
        ("import numpy as np\nnp.random.seed(1)\nf = lambda: np.random.rand()", "called outside the function"),
    ],
)
def test_warnings(project, text, told):
    with pytest.warns(sheaf.TravelWarning, match=told) as heard:
        sheaf.what_travels(project.load("script", text).f)
    assert [warning.filename for warning in heard] == [__file__]


@pytest.mark.parametrize(
    "text",
    [
        "rng = random.Random(1)\nf = lambda: rng.random()",
        "rng = np.random.default_rng(1)\nf = lambda fit: fit(random_state=rng)",
        "rng = np.random.RandomState(1).rand\nf = lambda: rng()",
    ],
)
def test_a_seeded_generator_outside_the_function_is_refused(project, text):
    with pytest.raises(sheaf.CannotTravel, match="generator in rng, and so draw the same numbers"):
        sheaf.what_travels(project.load("script", "import random, numpy as np\n" + text).f)


def test_the_environment_is_refused(native_cluster, monkeypatch):
    with pytest.raises(sheaf.CannotTravel, match="copy of the environment"):
        native_cluster.map(lambda x: x, x=dict(os.environ))
    monkeypatch.setenv("LAB_TOKEN", "abc123def")
    with pytest.raises(sheaf.CannotTravel, match=r"x cannot .* \$LAB_TOKEN"):
        native_cluster.map(lambda x: x, x="abc123def")


@pytest.mark.parametrize("make", ["random.Random()", "np.random.default_rng()", "np.random.RandomState()"])
def test_an_unseeded_generator_is_new_in_each_task(native_cluster, project, make):
    script = project.load("script", f"import random, numpy as np\nrng = {make}\ndef f(n): return rng.random()")
    with pytest.warns(sheaf.TravelWarning, match="in rng has no seed"):
        assert len(set(native_cluster.map(script.f, n=range(3)).results())) == 3


def test_generators_as_parameters(native_cluster):
    def draw(rng, n=0):
        return rng.random(), rng.spawn(1)[0].random()

    rngs = np.random.default_rng(1).spawn(2)
    assert native_cluster.map(draw, rng=rngs).results() == [draw(rng) for rng in rngs]
    with pytest.warns(sheaf.TravelWarning, match="copies"):
        native_cluster.map(draw, rng=rngs[0], n=range(2))
    native_cluster.submit(draw, rngs[0]).result()
    with pytest.warns(sheaf.TravelWarning, match="copies"):
        native_cluster.submit(draw, rngs[0]).result()


def test_jobs_draw_new_numbers_unless_seeded():
    def draws(cluster):
        return {*(cluster.submit(random.random).result() for _ in range(2))}

    assert len(draws(sheaf.local()) | {*sheaf.local().map(lambda n: random.random(), n=0).results()}) == 3
    assert len(draws(sheaf.local(seed=5)) | draws(sheaf.local(seed=5))) == 2


def test_a_repeated_program_draws_new_numbers():
    program = "import sheaf, statistics; print(sheaf.local().submit(statistics.NormalDist().samples, 1).result())"
    assert len({subprocess.check_output([sys.executable, "-c", program], timeout=600) for _ in range(2)}) == 2


def test_plain_arithmetic_draws_no_numbers():
    luggage = Luggage()
    luggage.add_function(lambda x: math.sqrt(x) + np.sum(x))
    assert not luggage.may_draw()


def test_settings_of_libraries(native_cluster):
    def third(n):
        return decimal.Decimal(n) / 3, str(mpmath.mpf(n) / 3)

    with decimal.localcontext(decimal.Context(prec=5)), mpmath.workdps(40):
        assert native_cluster.map(third, n=1).results() == [third(1)]


def test_parameters_are_taken_as_they_were(native_cluster):
    config = {}

    def configs():
        for config["n"] in range(2):
            yield config

    table = native_cluster.map(lambda c: c["n"], c=configs())
    config.clear()
    assert (table["c"], table.results()) == ([{"n": 0}, {"n": 1}], [0, 1])
    assert list(native_cluster.map(lambda c: c["n"], configs())) == [0, 1]
    assert native_cluster.map(lambda x: x / 3, x=np.ones(1, "f4")).results() == [np.float32(1) / 3]
    assert native_cluster.map(lambda x: ~(x > 0), x=np.ones(1)).results() == [False]


@dataclasses.dataclass
class Fit:
    slope: float

    def __post_init__(self):
        self.predict = lambda x: self.slope * x


@pytest.mark.parametrize(
    ("f", "told"),
    [
        (lambda x: Fit(x), "Fit.predict cannot travel back"),
        (lambda x: collections.defaultdict(lambda: x), "default_factory cannot travel back"),
        (lambda x: type("Local", (), {})(), "Local came back as SimpleNamespace"),
    ],
)
def test_what_a_result_loses_is_named(native_cluster, f, told):
    with pytest.warns(sheaf.TravelWarning, match=told):
        native_cluster.map(f, x=1).results()


def test_numpy_results_in_the_sandbox():
    def f(x):
        return {"mean": np.mean([x, 2]), "at": np.argmax([x, 2]), "small": np.int32(x), "det": np.linalg.slogdet([[1]])}

    table = sheaf.local().map(f, x=1)
    assert repr(table.results()) == repr([f(1)])
    assert "mean" in table.plot("x", "mean").svg


def test_errors_in_the_sandbox():
    class Diverged(ValueError):
        pass

    def f(own):
        if own:
            raise Diverged("x" * 20_000)  # longer than the part of the traceback that is kept
        return os.stat("missing")

    missing, diverged = (row.exception() for row in sheaf.local().map(f, own=[False, True]).rows())
    assert isinstance(diverged, Diverged)
    assert isinstance(missing, FileNotFoundError)
    assert (missing.errno, missing.filename) == (errno.ENOENT, "missing")


@pytest.mark.parametrize("name", ["builtins.SystemExit", "builtins.StopIteration", "pathlib.Path", "this.Zen"])
def test_an_error_makes_no_object_of_its_choice(name):
    raised = json.dumps(_values.dumps([[name], {"code": 1, "__class__": 1, "with_traceback": 1}], {}))
    error = sheaf.Row({"index": 0, "state": "failed", "stdout": f"\n{_values.RAISED}{raised}"}, {}, {}).exception()
    assert (type(error.with_traceback(None)), error.code) == (sheaf.TaskError, "tasks_failed")
    assert "this" not in sys.modules


def test_submit_in_a_loop_sees_each_change(native_cluster, project):
    model = project.load("model", "import math\nSCALE = 1\ndef g(x): return x * SCALE\ndef f(x): return g(x) + math.e")
    futures, want = [], []
    for name, value in [("SCALE", 1), ("SCALE", 1), ("SCALE", 2), ("g", lambda x: -x)]:
        setattr(model, name, value)
        futures.append(native_cluster.submit(model.f, 3))
        want.append(model.f(3))
    assert [future.result() for future in futures] == want


def test_a_generator_seeded_from_a_hash_counts_as_seeded(project):
    text = """
        import hashlib, numpy as np
        rng = np.random.default_rng(int(hashlib.md5(b'run1').hexdigest(), 16))
        def unrelated(): rng = np.random.default_rng()
        def f(n): return rng.random()"""
    f = project.load("script", text).f
    with pytest.raises(sheaf.CannotTravel, match="same numbers"):
        sheaf.what_travels(f)


def test_only_a_seed_that_is_reached_is_reported(project):
    text = """
        import random, sheaf
        def setup():
            random.seed(1)
        def f(): return random.random()
        def seeded(): setup(), sheaf.what_travels(f)"""
    script = project.load("script", text)
    sheaf.what_travels(script.f)
    with pytest.warns(sheaf.TravelWarning, match="outside the function"):
        script.seeded()
