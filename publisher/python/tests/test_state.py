"""State that pickle and its relatives are known to lose reaches the task."""

import random
import time
import warnings

import mpmath
import numpy as np
import pytest

import sheaf
from sheaf._budgets import has_budget, uses_date

pytestmark = pytest.mark.filterwarnings("error::sheaf.TravelWarning")

IMPORTS = "import abc, collections, dataclasses, datetime, enum, functools, inspect, typing, numpy as np\n"

# The last line of each is the expression that the function returns.
SCRIPTS = {
    "__new__": """
class Kelvin(float):
    def __new__(cls, celsius): return super().__new__(cls, celsius + 273)
class P(collections.namedtuple('P', 'a')):
    def __new__(cls, a): return super().__new__(cls, 2 * a)
X = Kelvin(1), P(1)
X""",
    "__setitem__": """
class Log(collections.OrderedDict):
    def __setitem__(self, key, value): super().__setitem__(key, [value])
class Twice(list):
    def extend(self, items): super().extend(2 * list(items))
X = Log(a=1), Twice([1, 2])
dict(X[0]), X[1]""",
    "attributes of subtypes": """
BASES = (collections.Counter, 'a'), (collections.defaultdict, int), (datetime.date, 1, 1, 1), (np.ndarray, 0), (set, 'a')
X = [type('Sub', (base,), {'unit': None})(*args) for base, *args in (*BASES, (collections.deque, 'a', 2), (str, 'a'))]
for x in X: x.unit = 'm'
[(x, x.unit) for x in X]""",
    "exception": """
class Late(Exception):
    def __init__(self, days): super().__init__(f'{days} days')
X = Late(1)
X""",
    "shared __dict__": """
class Both(dict):
    def __init__(self): self.__dict__ = self
class Dotted(dict):
    __getattr__ = dict.get
X, Y = Both(), Dotted(a=1)
setattr(X, 'a', 1), X, Y.a""",
    "slots of a data class": """
@dataclasses.dataclass(frozen=True, slots=True)
class P: a: int = 1
X = P(2)
X, P()""",
    "interned": """
ALL = {}
class Name:
    def __new__(cls, text): return ALL.setdefault(text, super().__new__(cls))
    def __reduce__(self): return Name, ('a',)
X = Name('a')
X is Name('a')""",
    "bound methods": """
class A:
    def get(self): return 1
class B(A):
    def get(self): return 2
X = super(B, B()).get, B().get
B.get = lambda self: 3
[get() for get in X]""",
    "subclasses": """
class Model: pass
class A(Model): pass
class B(Model): pass
class C(A): pass
B, [(cls, cls.__subclasses__()) for cls in Model.__subclasses__()]""",
    "registered subclasses": """
class Shape(abc.ABC): pass
Shape.register(tuple)
@collections.abc.Sequence.register
class Row: pass
isinstance((), Shape), isinstance(Row(), collections.abc.Sequence)""",
    "annotations": """
class C: a: int
def g(a: float, b: list[C]) -> None: pass
C.__annotations__, inspect.signature(g).parameters['a'].annotation, typing.get_type_hints(g)""",
    "types of fields": """
@dataclasses.dataclass
class C: a: list[int]
[field.type for field in dataclasses.fields(C)]""",
    "order of attributes": """
class C: a, b, c = [1], 2, (3,)
[name for name in vars(C) if len(name) == 1]""",
    "attributes of a cache": """
@functools.cache
def g(): pass
g.unit = 'm'
getattr(g, 'unit', None)""",
    "enumerations": """
class Coin(int, enum.Enum):
    def __new__(cls, cents, name):
        coin = int.__new__(cls, cents)
        coin._value_ = len(name)
        return coin
    DIME = 10, 'dime'
class Bits(enum.Flag, boundary=enum.CONFORM): A = 1
Coin.unit = 'cent'
Coin.DIME + 0, Coin(4), getattr(Coin, 'unit', None), Bits(3)""",
    "built-in types": """
from types import FunctionType
isinstance(f, FunctionType)""",
    "views": """
X, Y = np.arange(6.0).reshape(2, 3), np.zeros((2, 3), order='F')
A = X[0, :2], X.T, X[::-1, 1], Y[1], np.broadcast_to(X[0], (9, 3))
A[0].fill(7), Y.fill(1), A, X, [a.flags.writeable for a in A]""",
    "cycles through sets": """
class Node:
    def __init__(self, i): self.near, self.i = set(), i
    def __hash__(self): return hash(self.i)
A, B = Node(1), Node((2, 'b'))
A.near.add(B), B.near.add(A)
A in B.near, B in A.near""",
    "arrays": """
X = np.ones(2, '>i4'), np.array([[1, 2], [3, None]]).T, np.arange(8).reshape(2, 2, 2).transpose(1, 0, 2)
X[0].flags.writeable = False
[(x.flags.writeable, x.ravel('K')) for x in X]""",
}


@pytest.mark.parametrize("name", SCRIPTS)
def test_script(native_cluster, project, name):
    setup, _, result = SCRIPTS[name].rpartition("\n")
    f = project.load("script", f"{IMPORTS}{setup}\ndef f(n): return repr(({result}))").f
    assert native_cluster.map(f, n=0).results() == [f(0)]


def test_one_object_as_two_parameters(native_cluster):
    items = [[1], [1], np.ones(1)]
    table = native_cluster.map(lambda a, b: a is b, a=items, b=items)
    assert table.results() == [a is b for a in items for b in items]


def test_swept_numbers_stay_numpys_where_it_is_used(native_cluster):
    def f(x):
        return (x > 0) + (x > 0), x * np.ones(1, "f4")

    assert repr(native_cluster.map(f, x=np.ones(1)).results()) == repr([f(np.float64(1))])


def test_settings_of_libraries_that_only_parameters_use(native_cluster):
    with np.printoptions(precision=2), mpmath.workdps(30):
        for x in (np.ones(1), mpmath.mpf(1)):
            assert native_cluster.map(lambda x: str(x / 3), x=[x]).results() == [str(x / 3)]


def test_warnings_that_are_errors(native_cluster):
    def f(text):
        try:
            warnings.warn(text)
        except UserWarning:
            return "raised"

    warnings.simplefilter("error", UserWarning)
    warnings.filterwarnings("ignore", "harmless")
    assert native_cluster.map(f, text=["bad", "harmless"]).results() == ["raised", None]


def test_floating_point_errors_are_raised():
    with np.errstate(divide="raise"):
        table = sheaf.local().map(lambda x: np.log(x), x=[1, 0])
    assert table[0].result() == 0 and isinstance(table[1].exception(), FloatingPointError)


def test_each_packed_call_shows_its_own_warnings():
    table = sheaf.local().map(lambda x: int(np.log(x)), x=[0, 0, 0], chunksize=3)
    assert all("divide by zero" in row.exception().traceback for row in table.rows())


def test_todays_date_is_refused():
    def age(born):
        import datetime

        return datetime.date.today().year - born

    with pytest.raises(sheaf.CannotTravel, match="computes with today's date"):
        sheaf.local().map(age, born=[1990])


@pytest.mark.parametrize(
    ("source", "is_dated"),
    [
        ("late = date.today() > deadline", True),
        ("today = today or dt.date.today()\nage = today.year - born", True),
        ("since = datetime.now() - timedelta(days=30)", True),
        ("def sim(days=365):\n began = datetime.now()\n print(cfg.days, datetime.now() - began)", False),
        ("print(datetime.now(), df.date.dt.year)", False),
        ("# was date.today().year\nyear = asof.year", False),
    ],
)
def test_uses_of_the_date(source, is_dated):
    assert uses_date(source) == is_dated


def test_time_budgets_are_refused():
    def search(seconds):
        began, tried = time.time(), 0
        while time.time() - began < seconds:
            tried += 1
        return tried

    with pytest.raises(sheaf.CannotTravel, match="search ends a loop by elapsed time"):
        sheaf.local().map(search, seconds=[1])


@pytest.mark.parametrize(
    ("loop", "is_budget"),
    [
        ("for x in xs:\n if time.time() - began > 3600: break", False),
        ("while error > 1 and time.time() < end: step()", False),
        ("while True:\n if step(): break\n if time.time() > end: break", False),
        ("while 1:\n if time.time() > end: break\n for x in xs:\n  if x: break\n else: continue\n break", False),
        ("while 1:\n if time.time() > end: break\n for x in xs:\n  if x: break\n else: break", False),
        ("while 1:\n if time.time() > end: break\n try: return f()\n except E: pass", False),
        ("while 1:\n if time.time() > end: break\n def f(): return 1", True),
        ("while now() < 100: step()", False),
        ("while timer() < end: step()", True),
        ("from time import time\nwhile time() < end: step()", True),
        ("while True:\n if n % 9 == 0 and time.time() > end: break", True),
        ("for n in itertools.count():\n if time.time() > end: break", True),
        ("for n in range(10**12):\n if time.time() > end: break", True),
    ],
)
def test_a_guard_is_no_time_budget(loop, is_budget):
    assert has_budget(loop, {"now": lambda: 0, "timer": time.perf_counter}) == is_budget


@pytest.mark.parametrize(
    ("text", "told"),
    [
        ("import numpy as np\nf = lambda x: x is np.nan", "isnan"),
        ("import numpy as np\nx = np.ones(3)\na, b = x[1:], x[:2]\nf = lambda: a + b", "a and b share memory"),
        ("s = set(range(99))\nfor n in {*s} - {7, 8}: s.remove(n)\nf = lambda: [*s]", "s has a different order"),
        ("import random as rd\nrd.seed(1)\nf = lambda: rd.random()", "seed"),
        ("from random import seed as fix, random\nfix(1)\nf = lambda: random()", "seed"),
        ("import sys\nf = lambda: sys.argv[1]", "sys.argv"),
        ("import argparse\nf = lambda: argparse.ArgumentParser().parse_known_args()", "sys.argv"),
        ("def f():\n    try: import pandas\n    except ImportError: pass", "import pandas works here"),
        ("def f():\n    from yaml.loader import Loader", "import yaml.loader works here"),
    ],
)
def test_warnings(project, text, told):
    with pytest.warns(sheaf.TravelWarning, match=told):
        sheaf.what_travels(project.load("script", text).f)


@pytest.mark.parametrize("load", ["pk.loads(SAVED)", "read(SAVED)", "np.load(io.BytesIO(SAVED), allow_pickle=True)"])
def test_pickles_find_their_classes(native_cluster, project, load):
    project.write("model", "class P: x = 1")
    text = f"""
        import io, model, pickle as pk, numpy as np
        class Q: x = 2
        SAVED, read = pk.dumps([model.P(), Q()]), pk.loads
        def f(n): return [item.x for item in {load}]"""
    assert native_cluster.map(project.load("script", text).f, n=0).results() == [[1, 2]]


def test_sets_and_views_in_the_sandbox():
    rng, state = random.Random(0), np.zeros(4)
    sets, position = [{i * 7919 % 1000 for i in range(19)} | {5000, 64, 128}], state[:2]
    for size in (3, 5, 12, 19, 40, 77, 400):
        sets += [
            {rng.randrange(9999) / 7 for _ in range(size)},
            frozenset((rng.randrange(99), -n) for n in range(size)),
        ]

    def f(x):
        position[:] += 1
        return [list(each) for each in sets], x is sets[0], state.tolist()

    assert sheaf.local().map(f, x=[sets[0]] * 3, chunksize=3).results() == [f(sets[0])] * 3


@pytest.mark.parametrize("size", [5, 19, 77, 400, 600])
def test_a_set_of_colliding_hashes_keeps_its_order_or_warns(native_cluster, size):
    rng = random.Random(size)
    items = {rng.random() for _ in range(size)}  # the lowest eight bits of their hashes are 0
    try:
        assert native_cluster.map(lambda n: list(items), n=0).results() == [list(items)]
    except sheaf.TravelWarning as warning:
        assert "different order" in str(warning)


def test_a_writable_memmap_is_reported(tmp_path):
    with pytest.warns(sheaf.TravelWarning, match="writes are lost"):
        sheaf.what_travels(len, np.memmap(tmp_path / "shared", mode="w+", shape=4))


def test_an_earlier_error_is_not_sent_as_a_subclass(native_cluster):
    class Diverged(Exception):
        pass

    def f():
        raise Diverged(Diverged.__subclasses__())

    errors = [native_cluster.submit(f).exception() for _ in range(2)]
    assert [error.args for error in errors] == [([],)] * 2


def test_overlapping_parameters_are_reported():
    x = np.zeros(4)
    with pytest.warns(sheaf.TravelWarning, match="share memory"):
        sheaf.what_travels(len, (x[:3], x[1:]))


def test_each_context_of_mpmath_keeps_its_settings(native_cluster, monkeypatch):
    iv = mpmath.iv
    monkeypatch.setattr(iv, "dps", 40)
    monkeypatch.setattr(mpmath.mp, "pretty", True)

    def f(x):
        return str(iv.sqrt(x)), repr(mpmath.sqrt(x))

    assert native_cluster.map(f, x=2).results() == [f(2)]


def test_a_package_installed_beside_the_script_is_a_library(project):
    project.write("library", "def g(): pass")
    (project.folder / "library-1.dist-info").mkdir()
    (project.folder / "library-1.dist-info/RECORD").write_text("library.py,,\n")
    script = project.load("script", "import library\nf = lambda: library.g()")
    assert sheaf.what_travels(script.f)["library"] == "installed package"
