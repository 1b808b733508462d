"""Parameters as text, and results as JSON. This module runs on both sides.

Results come from strangers' machines, so they are never pickled. JSON's own types stand for themselves; any other is an
object with one key that begins with "$". Subtypes, such as numpy's numbers, are written like their base types, so that
`sheaf job table` can read them. A comment line before the result lists their exact types.
"""

from __future__ import annotations

import ast
import binascii
import errno
import io
import itertools
import json
import re
import sys
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Iterator, Mapping
from enum import Enum
from importlib import import_module
from types import MemberDescriptorType, ModuleType, SimpleNamespace
from typing import Any, cast

HEADER = "# returned by a Python function\n"
TYPES = "# types: "
RAISED = "# raised: "
BASES = (
    Counter,
    OrderedDict,
    defaultdict,
    dict,
    list,
    tuple,
    set,
    frozenset,
    bytearray,
    bytes,
    str,
    int,
    float,
    complex,
)
FACTORIES = {cls.__name__: cls for cls in (*BASES, bool)}
CONTAINERS = {"$tuple": tuple, "$set": set, "$frozenset": frozenset}
TIMES = ("$date", "$time", "$datetime")
MAX_TEXT = 100  # characters of a parameter that is written out
NUMBER = r"-?(?:0|[1-9][0-9]{0,99})(?:\.[0-9]+)?"
NUMBERS = re.compile(rf"{NUMBER}|\({NUMBER}(?:,|(?:, {NUMBER})+)\)")  # one number, or a tuple


def parse(text: str) -> Any:
    """The parameter that a text stands for: a literal of Python, or else the text itself."""
    if text == "{}":  # these shortcuts are ten times as fast as the parser
        return {}
    if NUMBERS.fullmatch(text):
        numbers = [float(item) if "." in item else int(item) for item in text.strip("(,)").split(",")]
        return tuple(numbers) if text[0] == "(" else numbers[0]
    try:
        return ast.literal_eval(text)
    except (ValueError, SyntaxError, TypeError, MemoryError, RecursionError):
        return text


def spell(value: Any) -> str | None:
    """The short text that `parse` makes this very value of, if there is one."""
    if type(value) is str and re.fullmatch(r"[A-Za-z][\w./-]*", value, re.ASCII) and parse(value) == value:
        text = value
    elif is_literal(value, depth=2):
        text = ascii(value)
    else:
        return None
    return text if len(text) <= MAX_TEXT and parse(text) == value else None


def is_literal(value: Any, depth: int) -> bool:
    if type(value) is dict and depth > 0:
        return is_literal([*value, *value.values()], depth)
    if type(value) in (tuple, list) and depth > 0:
        if len(value) > MAX_TEXT:
            return False
        mutable = [id(item) for item in value if type(item) in (list, dict)]  # a literal cannot hold one list twice
        return len(set(mutable)) == len(mutable) and all(is_literal(item, depth - 1) for item in value)
    if type(value) is int:
        return value.bit_length() <= 4 * MAX_TEXT
    return value is None or type(value) in (bool, float, str)


def plain(value: Any) -> Any:
    """A number or text of numpy's as Python's own; any other value as it is."""
    numpy = sys.modules.get("numpy")
    return value.item() if numpy and isinstance(value, numpy.generic) and value.dtype.kind in "biufcSU" else value


def class_name(cls: type) -> str:
    return f"{cls.__module__}.{cls.__qualname__}"


def fields(value: Any) -> dict[str, Any] | None:
    """The attributes of a named tuple, a data class or a namespace."""
    if isinstance(value, SimpleNamespace):
        return vars(value)
    if isinstance(value, tuple):
        return dict(zip(value._fields, value)) if hasattr(value, "_fields") else None
    if hasattr(type(value), "__dataclass_fields__"):
        return {f.name: getattr(value, f.name) for f in import_module("dataclasses").fields(value)}
    return None


def array_bytes(array: Any) -> bytes:
    """An array in the .npy format, which all versions of numpy read, unlike each other's pickles."""
    out = io.BytesIO()
    import_module("numpy").save(out, array, allow_pickle=False)
    return out.getvalue()


def array_from(data: bytes) -> Any:
    return import_module("numpy.lib.format").read_array(io.BytesIO(data), allow_pickle=False)


def object_array(items: list[Any], shape: tuple[int, ...], dtype: Any = object) -> Any:
    array = import_module("numpy").empty(len(items), dtype)
    for index, item in enumerate(items):  # numpy.array would turn lists into a further dimension
        array[index] = item
    return array.reshape(shape)


def loaded_class(name: str) -> type | None:
    """Returns a class of a module that is already imported. It imports nothing, and runs no code."""
    parts = name.split(".", 16)
    for cut in range(len(parts) - 1, 0, -1):
        found = sys.modules.get(".".join(parts[:cut]))
        for part in parts[cut:]:
            found = vars(found).get(part) if isinstance(found, (type, ModuleType)) else None
        if isinstance(found, type):
            return found
    return None


def dumps(result: Any, classes: Mapping[str, type]) -> str:
    """What a task prints. The keys of a dictionary are columns for `sheaf job table`; anything else is "value"."""
    if type(result) in (int, float) and -1e300 < result < 1e300:
        return f'{HEADER}{{"value": {result!r}}}\n'
    encoder = _Encoder(classes)
    data, comment = encoder.encode(result), ""
    if encoder.typed:
        types: list[Any] = []
        data = _untyped(data, types)
        runs = [[len(list(run)), kind] for kind, run in itertools.groupby(types)]
        comment = TYPES + json.dumps(runs, separators=(",", ":")) + "\n"
    if not isinstance(data, dict) or list(data) == ["value"]:
        data = {"value": data}
    return comment + HEADER + json.dumps(data) + "\n"


def loads(printed: str, classes: Mapping[str, type], losses: list[str] | None = None) -> Any:
    """Returns the result in what a task printed. What cannot be restored is described in `losses`.

    Only the given classes, named tuples and enumerations get instances; other objects become namespaces.
    """
    before, _, text = printed.rpartition(HEADER)
    decoder = _Decoder(classes, [] if losses is None else losses)
    _, typed, runs = before.removesuffix("\n").rpartition("\n")[2].partition(TYPES)
    data = json.loads(text, object_hook=None if typed or '"$' not in text else decoder.tagged)
    if text.startswith('{"value"') and len(data) == 1:
        data = data["value"]
    if not typed:
        return data
    return decoder.typed(data, (kind for count, kind in json.loads(runs) for _ in range(count)))


def dumps_error(error: BaseException, classes: Mapping[str, type]) -> str:
    """Returns a comment line with an exception's classes, and those of its attributes that can travel."""
    encoder = _Encoder(classes)
    attributes: dict[str, Any] = {"args": (str(error),)}
    for name, value in {**_attributes(error), "args": error.args}.items():
        if not (isinstance(error, AttributeError) and name == "obj") and encoder.accepts(value):
            attributes[name] = value
    if isinstance(error, OSError) and type(error.errno) is int:  # the sandbox numbers errors in its own way
        attributes["errno"] = errno.errorcode.get(error.errno, error.errno)
    kinds = [encoder.name(cls) for cls in type(error).__mro__]
    return f"\n{RAISED}{json.dumps(dumps([kinds, attributes], classes))}\n"


def _attributes(value: Any) -> dict[str, Any]:
    """Returns an object's attributes, including those in slots."""
    slots = [
        name
        for cls in type(value).__mro__
        if "__slots__" in vars(cls) or issubclass(cls, Exception)
        for name, member in vars(cls).items()
        if isinstance(member, MemberDescriptorType) and hasattr(value, name)
    ]
    found = {**{name: getattr(value, name) for name in slots}, **getattr(value, "__dict__", {})}
    found.pop("__orig_class__", None)  # typing adds it
    return found


class _Typed:
    """Encoded data, with its entry for the comment line."""

    def __init__(self, data: Any, kind: list[Any]) -> None:
        self.data, self.kind = data, kind

    def __repr__(self) -> str:
        return repr((self.data, self.kind))  # sets are sorted by it


def _untyped(data: Any, types: list[Any]) -> Any:
    """Returns plain JSON data, and appends an entry to `types` for each of its nodes, parents first."""
    types.append(data.kind if type(data) is _Typed else None)
    data = data.data if type(data) is _Typed else data
    if type(data) is list:
        return [_untyped(item, types) for item in data]
    return {key: _untyped(item, types) for key, item in data.items()} if type(data) is dict else data


class _Encoder:
    def __init__(self, classes: Mapping[str, type]) -> None:
        self.classes = classes
        self.names = {cls: name for name, cls in classes.items()}
        self.typed = False
        self.open: set[int] = set()  # the containers that are being encoded

    def name(self, cls: type) -> str:
        return self.names.get(cls) or class_name(cls)

    def exactly(self, data: Any, *kind: Any) -> _Typed:
        self.typed = True
        return _Typed(data, list(kind))

    def accepts(self, value: Any) -> bool:
        try:
            self.encode(value)
        except (TypeError, RecursionError):
            return False
        return True

    def encode(self, value: Any) -> Any:
        kind = type(value)
        if kind is int and value.bit_length() > 10_000:  # Python refuses to read so many decimal digits
            return {"$int": hex(value)}
        if value is None or kind in (int, float, str, bool):
            return value
        if kind is bytes:
            return {"$bytes": binascii.b2a_base64(value, newline=False).decode()}
        if kind is complex:
            return {"$complex": [value.real, value.imag]}
        if id(value) in self.open:
            raise TypeError(f"a {kind.__name__} that contains itself cannot travel back; remove the reference")
        self.open.add(id(value))
        try:
            return self.container(value)
        finally:
            self.open.remove(id(value))

    def container(self, value: Any) -> Any:
        kind = type(value)
        if kind is list:
            return [self.encode(item) for item in value]
        if kind is dict:
            if all(type(key) is str and not key.startswith("$") for key in value):
                return {key: self.encode(item) for key, item in value.items()}
            return {"$dict": [[self.encode(key), self.encode(item)] for key, item in value.items()]}
        if kind in CONTAINERS.values():
            items = self.encode(list(value))  # a set's order differs from one process to the next
            return {"$" + kind.__name__: items if kind is tuple else sorted(items, key=repr)}
        if kind is Counter:
            return {"$counter": self.encode(dict(value))}
        if kind is deque:
            return {"$deque": [self.encode(list(value)), value.maxlen]}
        if isinstance(value, Enum):
            return {"$enum": [self.name(kind), self.encode(value.value)]}
        return self.of_numpy(value) or self.of_library(value) or self.subtype(value) or self.instance(value)

    def of_numpy(self, value: Any) -> Any:
        numpy = sys.modules.get("numpy")
        if not numpy or not isinstance(value, (numpy.generic, numpy.ndarray)):
            return None
        if isinstance(value, numpy.generic):
            if isinstance(plain(value), numpy.generic):
                return None if value.dtype.char in "gG" else {"$scalar": self.encode(numpy.asarray(value))}
            name = value.dtype.kind if value.dtype.kind in "SU" else value.dtype.name
            return self.exactly(self.encode(plain(value)), "numpy", name)
        if type(value) is numpy.ndarray and not value.dtype.hasobject:
            return {"$array": self.encode(array_bytes(value))}
        if type(value) is numpy.ndarray and value.dtype.kind == "O":
            return {"$objects": self.encode([value.ravel().tolist(), value.shape])}
        if value is numpy.ma.masked:
            return {"$masked": None}
        if type(value) is numpy.ma.MaskedArray:
            return {"$masked": self.encode([value.data, value.mask, value._fill_value, value.hardmask])}
        raise TypeError(
            f"a {type(value).__name__} of {value.dtype} cannot travel back; return a plain array, or .tolist()"
        )

    def of_library(self, value: Any) -> Any:
        kind = class_name(type(value))  # by name: importing the modules would slow every task
        if kind == "fractions.Fraction":
            return {"$fraction": self.encode([value.numerator, value.denominator])}
        if kind == "decimal.Decimal":
            return {"$decimal": str(value)}
        if kind == "datetime.timedelta":
            return {"$timedelta": [value.days, value.seconds, value.microseconds]}
        tag = kind.replace("datetime.", "$", 1)
        if tag not in TIMES:
            return None
        data = {tag: value.isoformat()}
        if tag == "$date" or not (value.tzinfo or value.fold):
            return data
        return self.exactly(data, "time", value.fold, value.tzname(), class_name(type(value.tzinfo)))

    def subtype(self, value: Any) -> Any:
        base: Any = next((cls for cls in BASES if isinstance(value, cls)), None)
        if base is None or (base is tuple and hasattr(value, "_fields")):
            return None
        if isinstance(value, dict):
            content: Any = dict(base.items(value))
        elif isinstance(value, (list, tuple, set, frozenset)):
            content = base(base.__iter__(value))
        else:
            content = bytes(value) if base is bytearray else str.__str__(value) if base is str else base(value)
        factory = value.default_factory if base is defaultdict else None
        factory = factory and (self.name(factory) if isinstance(factory, type) else "function")
        own = _attributes(value) if getattr(value, "__dict__", None) is not value else None
        dropped = [name for name, item in (own or {}).items() if not self.accepts(item)]
        kept = own and dumps({name: item for name, item in own.items() if name not in dropped}, self.classes)
        return self.exactly(
            self.encode(content), "subtype", self.name(type(value)), base.__name__, factory, kept, dropped
        )

    def instance(self, value: Any) -> Any:
        kind, required = type(value), fields(value)
        # Without a __new__ of a library's or in C, its attributes are all of it.
        ordinary = not any("__new__" in vars(cls) and cls not in self.names for cls in kind.__mro__[:-1])
        if required is None and ordinary and (kind in self.names or hasattr(value, "__dict__")):
            required = _attributes(value)
        if required is None:
            raise TypeError(
                f"a result of the type {class_name(kind).removeprefix('builtins.')} cannot travel back; "
                "return numbers, text, lists, dictionaries, data classes or numpy arrays"
            )
        data, dropped = {"$class": self.name(kind)}, []
        for name, item in {**required, **_attributes(value)}.items():
            try:
                data[name] = self.encode(item)
            except TypeError as error:
                if name in required:
                    raise TypeError(f"{kind.__name__}.{name}: {error}") from None
                dropped.append(name)
        return self.exactly(data, "without", dropped) if dropped else data


class _Decoder:
    def __init__(self, classes: Mapping[str, type], losses: list[str]) -> None:
        self.classes, self.losses = classes, losses

    def typed(self, data: Any, types: Iterator[Any]) -> Any:
        kind = next(types)
        if type(data) is list:
            data = [self.typed(item, types) for item in data]
        elif type(data) is dict:
            data = self.tagged({key: self.typed(item, types) for key, item in data.items()})
        if kind is None:
            return data
        restore: dict[str, Any] = {
            "numpy": self.number,
            "subtype": self.subtype,
            "time": self.time,
            "without": self.without,
        }
        return restore[kind[0]](data, *kind[1:])

    def number(self, value: Any, dtype: str) -> Any:
        if not re.fullmatch(r"bool|(u?int|float|complex)\d+|[SU]", dtype) or (dtype == "S") != (type(value) is bytes):
            raise ValueError("not a type of numpy's scalars")
        try:
            return import_module("numpy").dtype(dtype).type(value)
        except ImportError:  # only the task has numpy
            return value

    def time(self, value: Any, fold: int, name: str | None, zone: str) -> Any:
        if zone not in ("builtins.NoneType", "datetime.timezone"):
            self.losses.append("a time zone came back as a fixed offset; convert the time with astimezone()")
        if name is not None and name != value.tzname():
            value = value.replace(tzinfo=import_module("datetime").timezone(value.utcoffset(), name))
        return value.replace(fold=fold)

    def without(self, value: Any, names: list[str]) -> Any:
        for name in names:
            self.losses.append(f"{type(value).__name__}.{name} cannot travel back, and is missing from the result")
        return value

    def subtype(
        self, content: Any, name: str, base_name: str, factory: str | None, own: Any, dropped: list[str]
    ) -> Any:
        base: Any = FACTORIES[base_name]
        if type(content) is not (dict if issubclass(base, dict) else bytes if base is bytearray else base):
            raise ValueError("the content does not fit its type")
        known = {**{class_name(cls): cls for cls in FACTORIES.values()}, **self.classes}
        if name not in known:
            return self.unknown(name, content)
        value = base.__new__(known[name], content)
        if issubclass(base, dict):
            for key, item in cast(Any, content).items():
                base.__setitem__(value, key, item)
        elif base in (list, set, bytearray):
            base.__init__(value, content)
        if factory in known:
            value.default_factory = known[factory]
        elif factory:
            dropped = [*dropped, "default_factory"]
        if own is None:  # a dictionary whose items are its attributes
            object.__setattr__(value, "__dict__", value)
        return self.without(_fill(value, loads(own, self.classes, self.losses) if own else {}), dropped)

    def unknown(self, name: str, substitute: Any) -> Any:
        if name != class_name(type(substitute)):
            self.losses.append(
                f"a result of the class {name:.80} came back as {type(substitute).__name__}; only classes of your "
                "own that this process sent with the function are restored"
            )
        return substitute

    def tagged(self, item: dict[str, Any]) -> Any:
        tag = next(iter(item), "")
        if not tag.startswith("$"):
            return item
        data = item.pop(tag)
        if tag in CONTAINERS:
            return CONTAINERS[tag](data)
        if tag in TIMES:
            return getattr(import_module("datetime"), tag[1:]).fromisoformat(data)
        if tag == "$class":
            return self.instance(data, item)
        if tag == "$enum":
            cls = self.classes.get(data[0]) or loaded_class(data[0])
            return cls(data[1]) if cls and issubclass(cls, Enum) else self.unknown(*data)
        return DECODERS[tag](data)

    def instance(self, name: str, attributes: dict[str, Any]) -> Any:
        cls: Any = self.classes.get(name) or loaded_class(name)
        names = getattr(cls, "_fields", None) if cls and issubclass(cls, tuple) else None
        if names is not None and (name in self.classes or names == tuple(attributes)):
            return _fill(tuple.__new__(cls, [attributes.pop(field) for field in names]), attributes)
        if name not in self.classes:
            return self.unknown(name, SimpleNamespace(**attributes))
        base: Any = SimpleNamespace if issubclass(cls, SimpleNamespace) else object
        return _fill(base.__new__(cls), attributes)


def _fill(instance: Any, attributes: dict[str, Any]) -> Any:
    """Sets attributes without running the class's setters a second time, also where it is frozen."""
    for name, value in attributes.items():
        member = next((vars(cls)[name] for cls in type(instance).__mro__ if name in vars(cls)), None)
        if isinstance(member, MemberDescriptorType):
            member.__set__(instance, value)
        else:
            vars(instance)[name] = value
    return instance


def _masked(parts: list[Any] | None) -> Any:
    ma = import_module("numpy.ma")
    return ma.MaskedArray(parts[0], parts[1], fill_value=parts[2], hard_mask=parts[3]) if parts else ma.masked


DECODERS: dict[str, Any] = {
    "$array": array_from,
    "$bytes": binascii.a2b_base64,
    "$complex": lambda parts: complex(*parts),
    "$counter": Counter,
    "$decimal": lambda text: import_module("decimal").Decimal(text),
    "$deque": lambda parts: deque(*parts),
    "$dict": dict,
    "$fraction": lambda parts: import_module("fractions").Fraction(parts[0], int(parts[1])),
    "$int": lambda digits: int(digits, 16),
    "$masked": _masked,
    "$objects": lambda parts: object_array(parts[0], parts[1]),
    "$scalar": lambda array: array[()],
    "$timedelta": lambda parts: import_module("datetime").timedelta(*parts),
}
