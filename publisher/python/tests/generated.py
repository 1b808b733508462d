"""Generates a small project: a package `lab`, a script that uses it, edits to both, and parameters.

In the templates, # is a random digit, NUMBER an expression, VALUE any value, and KEY a hashable one.
"""

import re

SETTINGS = "DAYS = #\nRATES = {'a': #}\nUNREAD = 'never read'\ndef scaled(x, by=#): return x * DAYS + by + #\n"
LATE = "from . import settings\nfrom .settings import RATES\ndef days(): return settings.DAYS + RATES['a'] + #\n"
MODEL = """
import collections, dataclasses, enum, functools, typing
from . import settings
from .settings import DAYS
COUNT, MISSING, KINDS = #, object(), []
def step(x): return x * # + settings.DAYS - DAYS
def keyword(x): return dict(k#=x).get('k1', #)
def bump():
    global COUNT
    COUNT += 1
def counted():
    global COUNT
    bump()
    seen, COUNT = COUNT, COUNT - 1
    return seen
def adder(n): return lambda x: x + n + #
add = adder(#)
first, second = (lambda: # + 10), (lambda: # + 20)
def logged(f):
    @functools.wraps(f)
    def wrapper(*args): return f(*args) + wrapper.extra
    wrapper.extra = #
    return wrapper
@logged
def even(n): return # if n < 1 else odd(n - 1)
def odd(n): return # if n in {0, -1} else even(n - 1)
@functools.singledispatch
def size(x): return #
@size.register(int)
def _(x): return x + #
class Base:
    rate = #
    def __init_subclass__(cls): KINDS.append(cls.__name__)
    def get(self): return self.rate + len(KINDS)
class Plain(Base):
    def __init__(self, a): self.a, self.__b = a, #
    def get(self): return super().get() + self.__b
class Slots:
    __slots__ = ('a', '__b', 'unset')
    def __init__(self, a): self.a, self.__b = a, #
class Wider(Slots):
    def __init__(self, a):
        super().__init__(a)
        self.c = #
@dataclasses.dataclass
class Fit:
    a: object
    b: int = #
    good = True
    def __post_init__(self): self.good, self.twice = False, 2 * self.b
@dataclasses.dataclass(frozen=True)
class Site:
    n: int
    def weight(self): return WEIGHTS.get(self, -1)
WEIGHTS = {Site(1): #}
class Pair(typing.NamedTuple):
    a: object
    b: int = #
class Planet(enum.Enum):
    NEAR, FAR = (1, #), (2, #)
    def __init__(self, place, mass): self.mass = mass
class Level(enum.IntFlag):
    LOW, HIGH = 1, 2
class Trace(list):
    def __init__(self, a, unit):
        super().__init__([a])
        self.unit = unit
class Bag(dict):
    def __init__(self, **items):
        super().__init__(items)
        self.note = #
class Meters(float): pass
class Diverged(ValueError):
    def __init__(self, *, at):
        super().__init__('diverged', #)
        self.at = at
class Kelvin(float):
    def __new__(cls, celsius): return super().__new__(cls, celsius + 273)
class Log(collections.OrderedDict):
    def __setitem__(self, key, value): super().__setitem__(key, [value])
class Tally(collections.Counter):
    def __init__(self, a=None):
        super().__init__('aab')
        self.a = a
class Coin(int, enum.Enum):
    def __new__(cls, cents, code):
        coin = int.__new__(cls, cents)
        coin._value_ = code
        return coin
    DIME = #, 10
class Spare(Base):
    size: int
DEFAULT = Plain(#)
inherited = super(Plain, DEFAULT).get
"""
SCRIPT = """
import collections, datetime, decimal, fractions, json, types
import numpy as np
import lab.model
from lab import model, settings
from lab.model import Fit, step
LIMIT, DATA = #, VALUE
def fail(error): raise error
def days_of(module): return module.DAYS
def inside():
    import lab.settings as s
    from lab.settings import RATES
    return s.DAYS + RATES['a']
def late():
    from lab import late
    return late.days()
def f(x, y=VALUE):
    return RESULT
"""

# fmt: off
GRAMMAR = {
    "#": list("123456789"),
    "NUMBER": [
        "LIMIT", "settings.DAYS", "lab.settings.RATES['a']", "settings.scaled(NUMBER)", "step(NUMBER)", "inside()",
        "late()", "model.step(NUMBER)", "model.counted()", "model.add(NUMBER)", "model.first()", "model.second()",
        "model.even(#)", "model.size(x)", "model.Plain(#).get()", "model.DEFAULT.get()", "model.Site(1).weight()",
        "model.Planet.FAR.mass", "getattr(settings, 'ADDED', #)", "days_of(settings)", "vars(settings)['DAYS']",
        "(NUMBER - NUMBER)", "sum(NUMBER for _ in range(2))", "(lambda: NUMBER)()", "int(x is model.DEFAULT)",
        "int(isinstance(x, Fit))", "int(isinstance(x, model.Fit))", "model.keyword(#)", "int(x is model.MISSING)",
        "model.inherited()", "(model.Coin.DIME + 0)", "len(model.Base.__subclasses__())",
        "len(model.Spare.__annotations__)",
    ],
    "KEY": [
        "#", "-0.0", "0.#", "2**6# + 1", "True", "None", "'#'", "'value'", "'$set'", "'é, \\n'", "b'\\xff'", "#j",
        "(KEY, KEY)", "frozenset([KEY])", "fractions.Fraction(#, 7)", "decimal.Decimal('0.#0')", "model.Site(#)",
        "datetime.date(2024, #, 1)", "datetime.datetime(2024, 1, #, fold=1)", "model.Planet.NEAR", "model.Level(3)",
        "datetime.time(#, tzinfo=datetime.timezone(datetime.timedelta(hours=#), 'X'))", "model.Meters(#)",
    ],
    "VALUE": [
        *["KEY"] * 12, "float('nan')", "[VALUE, VALUE]", "(VALUE,)", "{KEY: VALUE, KEY: VALUE}", "{KEY, KEY}", "[]",
        "{'value': VALUE}", "bytearray(#)", "collections.OrderedDict(value=VALUE)", "collections.Counter('aab')",
        "collections.defaultdict(list, a=VALUE)", "collections.deque([VALUE], #)", "types.SimpleNamespace(a=VALUE)",
        "Fit(VALUE)", "model.Fit(VALUE)", "model.Plain(VALUE)", "model.Slots(VALUE)", "model.Wider(VALUE)",
        "model.Pair(VALUE)", "model.Trace(VALUE, KEY)", "model.Bag(a=VALUE)", "model.DEFAULT", "np.float32(0.#)",
        "np.uint8(#)", "[np.float64(#), np.int64(#), np.True_, np.str_('a')]", "np.datetime64('2024-01-0#')",
        "np.arange(6.0).reshape(2, 3).T", "np.ma.array([1.0, #], mask=[1, 0])", "np.array([None, [#]], object)",
        "np.zeros(2, 'i2,f4')", "np.complex64(#j)", "model.Kelvin(#)", "model.Log(a=VALUE)", "model.Tally(VALUE)",
        "model.Coin.DIME",
    ],
    "ERROR": [
        "model.Diverged(at=x)", "KeyError(KEY)", "np.linalg.LinAlgError('singular')", "json.JSONDecodeError('m', 'd', 0)",
        "UnicodeDecodeError('ascii', b'x', 0, 1, 'no')",
    ],
    "RESULT": [
        "x", "(x, y, DATA, NUMBER)", "NUMBER", "[NUMBER, NUMBER, NUMBER, VALUE, x]", "{'a': RESULT, 'b': NUMBER}",
        "model.Fit(RESULT, NUMBER)", "(RESULT if NUMBER % 2 else fail(ERROR))", "(type(x).__name__, RESULT)",
    ],
    "ASSIGNMENT": [
        "settings.DAYS = ##", "settings.RATES['a'] = ##", "settings.ADDED = ##", "LIMIT = ##", "DATA = VALUE",
        "model.Base.rate = ##", "model.bump()", "model.even.extra = ##", "settings.scaled.__defaults__ = (##,)",
        "model.step = model.adder(##)", "model.DEFAULT.rate = ##", "model.WEIGHTS[model.Site(1)] = ##",
        "if not (step.__closure__ or model.step.__closure__): step.__code__ = model.step.__code__",  # like %autoreload
    ],
}
# fmt: on
FILES = {"lab.settings": SETTINGS, "lab.model": MODEL, "lab.late": LATE, "script": SCRIPT}


def expand(template, rng):
    return re.sub("|".join(GRAMMAR), lambda match: expand(rng.choice(GRAMMAR[match[0]]), rng), template)
