"""A function gives in the sandbox what it gives here."""

import abc
import collections
import dataclasses
import datetime
import enum
import functools
import math
import re
import threading
import xml.sax.saxutils
from copy import deepcopy
from decimal import Decimal
from fractions import Fraction
from os import environ
from pathlib import Path
from random import gauss, seed
from typing import ClassVar, Generic, NamedTuple, TypeVar

import geometry
import mpmath
import numpy as np
import pandas
import pytest
import yaml
from geometry import Square
from numpy import sqrt
from numpy.linalg import norm

import sheaf
from sheaf import _decoder, _values

T = TypeVar("T")
WEIGHTS = np.arange(6.0).reshape(2, 3)
WORD = re.compile(r"\w+")
LOCK = threading.Lock()


def doubled(f):
    @functools.wraps(f)
    def wrapper(*args):
        return 2 * f(*args)

    return wrapper


@doubled
def scaled(x: pandas.Series, by=lambda: 3):
    return x * by()


@functools.cache
def fibonacci(n):
    return n if n < 2 else fibonacci(n - 1) + fibonacci(n - 2)


class Health(enum.Enum):
    WELL = enum.auto()
    ILL = enum.auto()

    def other(self):
        return Health.ILL if self is Health.WELL else Health.WELL


class Point(NamedTuple):
    x: int
    y: int = 4

    def length(self):
        return math.hypot(*self)


@dataclasses.dataclass(frozen=True, order=True)
class Model:
    KIND: ClassVar[str] = "sir"
    beta: float
    health: Health = Health.WELL
    seen: list = dataclasses.field(default_factory=list)


class Animal(abc.ABC, Generic[T]):
    __slots__ = ("__legs",)

    def __init__(self, legs):
        self.__legs = legs

    @property
    def legs(self):
        return self.__legs

    @abc.abstractmethod
    def sound(self): ...


class Dog(Animal[int]):
    def __init__(self):
        super().__init__(4)

    @classmethod
    def pack(cls, n):
        return [cls() for _ in range(n)]

    @functools.cached_property
    def paws(self):
        return self.legs

    def sound(self):
        return """two
  lines"""


def counter():
    count = 0

    def add(n):
        nonlocal count
        count += 1
        return n and add(n - 1)

    return lambda: (add(3), count)


def imports_inside():
    from statistics import median

    try:
        import pandas  # noqa: F401
    except ImportError:
        print("{} it prints, too", end="")
    return median([1, 5, 2])


def same(x):
    return x


SAME_LINE = [lambda: math.floor(2.5) + 1, lambda: math.floor(2.5) - 1, (lambda é: lambda: é)("ü")]
CASES = {
    "decorator": lambda: scaled(7),
    "cache": lambda: fibonacci(80),
    "closure": counter(),
    "first of a line": SAME_LINE[0],
    "second of a line": SAME_LINE[1],
    "inner of a line": SAME_LINE[2],
    "partial": functools.partial(pow, 2, 100),
    "method": Dog().sound,
    "classes": lambda rex=Dog(): [dog.paws for dog in [rex, *Dog.pack(2)]],
    "data class": lambda m=Model(0.5): (dataclasses.replace(m, health=m.health.other()), Model(0.1) < m, m.KIND),
    "named tuple": lambda: (Point(3), Point(3).length()),
    "own package": lambda: (geometry.Square(2), geometry.Square is Square),
    "installed package": lambda: mpmath.nstr(mpmath.zeta(2), 10),
    "submodule": lambda: xml.sax.saxutils.escape("<"),
    "imports inside": imports_inside,
    "library values": lambda p=Path("a/b.c"): (WORD.findall("a b"), p.suffix, Path("x.y").stem),
    "random": lambda: (seed(1), round(gauss(0, 1), 9)),
    "arrays": lambda k=np.float32(2): (WEIGHTS.T * k, sqrt(WEIGHTS).astype("f4"), float(norm([3, 4]))),
    "generators": lambda g=np.random.default_rng(1), s=np.random.SeedSequence(2), r=np.random.RandomState(3): [
        deepcopy(g).random(),
        np.random.default_rng(s).random(),
        deepcopy(r).rand(),
    ],
}

# fmt: off
VALUES = [
    1, 1.0, True, None, -0.0, math.inf, math.nan, 2**80, 1j, b"\xff", "1", "True", "", " a;b,\"c\"\n", "{x}", "1..3",
    "<x at 0>", "é😀", "long" * 99, (1, [2]), {3}, {"value": 1}, {"$set": 1}, {1: 2}, {}, collections.Counter("aab"),
    Fraction(1, 3), Decimal("0.10"), datetime.date(2020, 2, 29), datetime.timedelta(1, 2), Health.ILL, Model(0.2),
]
# fmt: on


@pytest.fixture(scope="module")
def rows():
    with pytest.warns(sheaf.TravelWarning, match="import pandas works here"):
        return dict(zip(CASES, sheaf.local().map(lambda case: case(), case=CASES.values()).rows()))


@pytest.mark.parametrize("name", CASES)
def test_function(rows, name):
    assert repr(rows[name].result()) == repr(CASES[name]())


def test_values_keep_their_types():
    assert repr(sheaf.local().map(same, x=VALUES).results()) == repr(VALUES)
    assert repr(sheaf.local().map_rows(same, [{"x": x} for x in VALUES]).results()) == repr(VALUES)


def test_the_environment_stays_at_home(monkeypatch):
    monkeypatch.setenv("TOKEN", "secret")
    with pytest.warns(sheaf.TravelWarning, match="TOKEN"):
        assert sheaf.local().submit(lambda: environ.get("TOKEN")).result() is None


def locked():
    return LOCK


@pytest.mark.parametrize(
    ("function", "x", "told"),
    [
        (lambda x: locked(), 1, r"LOCK \(used by lambda > locked\) cannot be sent to tasks: a _thread.lock"),
        (lambda x: yaml.dump(x), 1, "yaml .* cannot be sent to tasks: yaml has compiled extensions"),
        (same, [yaml.YAMLObject()], "x cannot be sent to tasks: yaml"),
        (same, [(n for n in ())], "x cannot be sent to tasks: a generator"),
    ],
)
def test_what_cannot_travel_is_named(function, x, told):
    with pytest.raises(sheaf.CannotTravel, match=told):
        sheaf.local().map(function, x=x)


def test_a_result_makes_no_object_of_its_choice():
    assert type(_decoder.loads('{"$class": "pathlib.Path", "a": 1}', {})).__name__ == "SimpleNamespace"


@pytest.mark.parametrize("printed", ["", "[" * 99_999, '{"$other": 1}', '{"$array": {"$bytes": "gAROLg=="}}'], ids=len)
def test_an_unreadable_result_fails_its_row(printed):
    row = sheaf.Row({"index": 0, "state": "final", "stdout": _values.HEADER + printed}, {}, {})
    assert "its result cannot be read" in row.error
