"""Takes the values of parameters as they are at the time of the call."""

from __future__ import annotations

import copy
import datetime
import hashlib
import io
import itertools
import numbers
import pickle
import sys
from collections.abc import Hashable, Iterable, Iterator, Mapping
from enum import Enum
from typing import Any

from . import _records, _values
from ._errors import CannotTravel

MAX_TASKS = 2_000_000  # rows of a table

# These refuse numpy's integers, so code that mentions one gets Python's.
NEEDS_INT = {"Random", "seed", "json", "timedelta", "Decimal"}


def axis(name: str, values: Any, for_function: bool) -> list[Any]:
    """The values that a parameter takes. A text, a dictionary, or what cannot be iterated is one value."""
    if hasattr(values, "columns") and hasattr(values, "to_numpy"):
        if for_function:
            return [values]
        raise CannotTravel(
            f"{name} is a DataFrame, which only a function can take; use map_rows(program, frame) for a task per row, "
            "or save it to a file and list that under inputs"
        )
    single = isinstance(values, (str, bytes, bytearray, Mapping, Enum)) or getattr(values, "ndim", 1) == 0
    if _values.model_library(type(values), ()):  # a forest, or a sequence of layers
        single = single or hasattr(values, "get_params") or hasattr(values, "state_dict")
    if single or _records.fields(values) or not isinstance(values, Iterable):
        return [values]
    items = listed(values)
    if not items:
        raise ValueError(f"the parameter {name} has no values")
    return sorted(items, key=repr) if isinstance(values, (set, frozenset)) else items


def records(rows: Any) -> list[Any]:
    """Returns a dictionary for each row of a DataFrame or an iterable."""
    names = list(getattr(rows, "columns", ()))
    for name in names:
        if names.count(name) > 1:
            raise ValueError(f"several columns are named {name}; rename or drop all but one")
    found: list[Any] = rows.to_dict("records") if hasattr(rows, "to_dict") else listed(rows)
    if not found or any(not isinstance(row, Mapping) or row.keys() != found[0].keys() for row in found):
        raise ValueError("expected one or more rows: dictionaries that all have the same keys")
    return found


def listed(values: Iterable[Any]) -> list[Any]:
    """Lists values as they were when they were yielded: a generator may change one object again and again."""
    limited = itertools.islice(values, MAX_TASKS + 1)
    if not isinstance(values, Iterator):
        return list(limited)
    drawn, copies = [], {}
    for value in limited:
        digest = _digest(value)
        if digest not in copies:
            copies[digest] = _copy(value)
        drawn.append((value, digest))
    return [value if digest in (None, _digest(value)) else copies[digest] for value, digest in drawn]


class _Digester(pickle.Pickler):
    def persistent_id(self, obj: Any) -> int | None:
        return id(obj) if callable(obj) and hasattr(obj, "__qualname__") else None  # lambdas and local classes


def _digest(value: Any) -> bytes | None:
    if isinstance(value, (int, float, str)):
        return None
    out = io.BytesIO()
    try:
        _Digester(out).dump(value)
    except Exception:  # noqa: BLE001 - packing reports it, with the parameter's name
        return None
    return hashlib.sha256(out.getbuffer()).digest()


def _copy(value: Any) -> Any:
    try:
        return copy.deepcopy(value)
    except Exception:  # noqa: BLE001 - a class may refuse with any
        return value


def repeated(columns: Iterable[list[Any]]) -> set[int]:
    """Returns the identities of the objects that are in several columns, other than numbers, strings and tuples."""
    seen: set[int] = set()
    found: set[int] = set()
    for column in columns:
        plain = {kind for kind in set(map(type, column)) if issubclass(kind, (numbers.Number, str, bytes, tuple))}
        own = {id(value) for value in column if type(value) not in plain}
        found |= own & seen
        seen |= own
    return found


def snapshot(value: Any) -> Any:
    """Returns the value for a table's cell, safe from later changes. Objects that compare by identity are kept."""
    if _values.class_name(type(value)) == "torch.Tensor":
        return value.detach().clone()
    if type(value) in (list, tuple) and all(isinstance(item, Hashable) for item in value):
        return copy.copy(value)
    return value if isinstance(value, Hashable) and not isinstance(value, tuple) else _copy(value)


def numpy_type(values: list[Any], names: set[str]) -> str | None:
    """Returns the type to which a task converts a column of numpy's numbers, so that the table can show plain ones.

    It is "" where tasks get Python's own types, and None for any other column.
    """
    numpy = sys.modules.get("numpy")
    if not numpy:
        return None
    kinds = {type(value) for value in values}
    converted = {numpy.int64} if names & NEEDS_INT and "numpy" not in names else set()
    converted |= set() if names & {"type", "repr", "__class__"} else {numpy.str_}
    if all(kind in converted or not issubclass(kind, numpy.generic) for kind in kinds):
        return ""
    if len(kinds) == 1 and isinstance(values[0], numpy.generic) and values[0].dtype.kind in "biuf":
        return str(values[0].dtype.name)
    return None


def without_pandas(value: Any) -> Any:
    """Converts pandas' dates, durations and missing values to the standard library's."""
    pandas = sys.modules.get("pandas")
    if pandas and (value is pandas.NaT or value is pandas.NA):
        return None
    if not pandas or not isinstance(value, (pandas.Timestamp, pandas.Timedelta)):
        return value
    if value.nanoseconds if isinstance(value, pandas.Timedelta) else value.nanosecond:
        raise CannotTravel(f"{value} has nanoseconds, which datetime cannot hold; round it with .round('us')")
    if isinstance(value, pandas.Timedelta):
        return value.to_pytimedelta()
    zone = value.tzinfo and datetime.timezone(value.utcoffset(), value.tzname() or "")  # tasks have no zone database
    return value.to_pydatetime().replace(tzinfo=zone)
