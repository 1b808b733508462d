"""Takes pandas' values apart into arrays and plain data, and rebuilds them. This module runs on both sides.

The parts are untrusted, so they are validated, either here or by pandas' constructors.
"""

from __future__ import annotations

import contextlib
import datetime
import math
import re
import sys
from typing import Any

from ._checks import NONE, Spend, check_comparable, checked, checked_array, library

MASKED = {"b": "BooleanArray", "i": "IntegerArray", "u": "IntegerArray", "f": "FloatingArray"}  # by kind of dtype
FREQUENCY = re.compile(r"-?[0-9]{0,12}[A-Za-z]{1,4}(-\w{1,4})?")

# The parts that follow each kind. The builder's method of that name takes them.
FORMS: dict[str, Any] = {
    "categorical": [object, object, bool],
    "dtype": [object],
    "frame": [list, object, object, dict],
    "index": [object, object, (str, NONE)],
    "intervals": [object, object, str],
    "masked": [object, object],
    "missing": [bool],
    "multi": [list, list, list],
    "periods": [object, str],
    "range": [int, int, int, object],
    "scalar": [object],
    "series": [object, object, object, dict],
    "strings": [list, str, bool],
    "times": [object, (str, datetime.timedelta, NONE)],
}


def parts(value: Any) -> list[Any] | None:
    """Returns a value's kind and parts, which may be pandas' values in turn, or None if it is not supported."""
    pandas = library("pandas")
    if type(value) is pandas.DataFrame:
        columns = [_content(value.iloc[:, place]) for place in range(value.shape[1])]
        return ["frame", columns, value.index, value.columns, value.attrs]
    if type(value) is pandas.Series:
        return ["series", _content(value), value.index, value.name, value.attrs]
    if type(value) is pandas.RangeIndex:
        return ["range", value.start, value.stop, value.step, value.name]
    if type(value) is pandas.MultiIndex:
        return ["multi", list(value.levels), list(value.codes), list(value.names)]
    if isinstance(value, pandas.Index):
        return ["index", _content(value), value.name, _frequency(value) if value.dtype.kind in "mM" else None]
    if value is pandas.NA or value is pandas.NaT:
        return ["missing", value is pandas.NaT]
    if type(value) in (pandas.Timestamp, pandas.Timedelta, pandas.Period, pandas.Interval):
        return ["scalar", pandas.array([value])]
    if isinstance(value, pandas.api.extensions.ExtensionDtype):
        return ["dtype", pandas.array([], value)]
    return _array_parts(pandas, value) if isinstance(value, pandas.api.extensions.ExtensionArray) else None


def _content(column: Any) -> Any:
    return column.to_numpy() if isinstance(column.dtype, library("numpy").dtype) else column.array


def _array_parts(pandas: Any, array: Any) -> list[Any]:
    kind, dtype = type(array).__name__, array.dtype
    if kind in MASKED.values():
        return ["masked", array.to_numpy(dtype.numpy_dtype, na_value=dtype.type(0)), array.isna()]
    if isinstance(dtype, pandas.StringDtype):
        strings = [str(item) if isinstance(item, str) else None for item in array]
        return ["strings", strings, dtype.storage, dtype.na_value is pandas.NA]
    if kind == "Categorical":
        return ["categorical", array.codes, array.categories, bool(array.ordered)]
    if isinstance(dtype, pandas.DatetimeTZDtype):
        return ["times", array.tz_convert(None).to_numpy(), _zone(array.tz)]
    if kind in ("DatetimeArray", "TimedeltaArray"):
        return ["times", array.to_numpy(), None]
    if kind == "PeriodArray":
        return ["periods", array.asi8, array.freqstr]
    if kind == "IntervalArray":
        return ["intervals", array.left, array.right, array.closed]
    raise TypeError(f"pandas' {kind} of {dtype} cannot travel back; convert it with astype() or to_numpy()")


def _zone(zone: Any) -> Any:
    found = getattr(zone, "key", None) or getattr(zone, "zone", None) or zone.utcoffset(None)
    if found is None:
        raise TypeError('a time zone without a name cannot travel back; use one such as tz_convert("Europe/Paris")')
    return found


def _frequency(index: Any) -> str | None:
    name: str | None = getattr(index, "freqstr", None)
    if name and not (FREQUENCY.fullmatch(name) and library("pandas.tseries.frequencies").to_offset(name) == index.freq):
        raise TypeError(f"an index with the custom frequency {name} cannot travel back; set its freq to None")
    return name


def build(given: list[Any], spend: Spend) -> Any:
    kind = checked(given[0], str)
    args = checked(given[1:], FORMS[kind])
    return getattr(_Builder(spend), kind)(*args)


class _Builder:
    def __init__(self, spend: Spend) -> None:
        self._pandas, self._spend = library("pandas"), spend

    def frame(self, contents: list[Any], index: Any, columns: Any, attrs: dict[Any, Any]) -> Any:
        rows = self._pandas.RangeIndex(len(self._index(index)))  # equal labels must not be aligned
        frame = self._pandas.DataFrame({n: self.series(c, rows, None, {}) for n, c in enumerate(contents)}, rows)
        frame.index, frame.columns, frame.attrs = index, self._index(columns), attrs
        return frame

    def series(self, content: Any, index: Any, name: Any, attrs: dict[Any, Any]) -> Any:
        if len(self._content(content)) != len(self._index(index)):
            raise ValueError("a column's length differs from that of its index")
        series = self._pandas.Series(content, index, dtype=content.dtype, name=_label(name))
        series.attrs = attrs
        return series

    def index(self, content: Any, name: Any, frequency: str | None) -> Any:
        index = self._pandas.Index(self._content(content), dtype=content.dtype, name=_label(name), tupleize_cols=False)
        if frequency:
            checked(index, (self._pandas.DatetimeIndex, self._pandas.TimedeltaIndex)).freq = _offset(frequency)
        return index

    def range(self, start: int, stop: int, step: int, name: Any) -> Any:
        self._spend(len(range(start, stop, step)))
        return self._pandas.RangeIndex(start, stop, step, name=_label(name))

    def multi(self, levels: list[Any], codes: list[Any], names: list[Any]) -> Any:
        levels, codes = list(map(self._distinct, levels)), [checked_array(part, "i") for part in codes]
        for level, part in zip(levels, codes):
            if len(part) != len(codes[0]) or ((part < -1) | (part >= len(level))).any():
                raise ValueError("a MultiIndex has codes that do not match its levels")
        return self._pandas.MultiIndex(levels, codes, names=list(map(_label, names)), verify_integrity=False)

    def dtype(self, array: Any) -> Any:
        return self._content(array).dtype

    def missing(self, is_time: bool) -> Any:
        return self._pandas.NaT if is_time else self._pandas.NA

    def scalar(self, array: Any) -> Any:
        return self._content(array)[0]

    def masked(self, data: Any, mask: Any) -> Any:
        kind = MASKED[checked_array(data, "biuf").dtype.kind]
        return getattr(self._pandas.arrays, kind)(data, checked_array(mask, "b"))

    def strings(self, items: list[Any], storage: str, uses_na: bool) -> Any:
        items = [_label(checked(item, (str, NONE))) for item in items]
        if not uses_na:  # pandas 3's default, whose storage depends on what is installed
            return self._pandas.Series([math.nan if item is None else item for item in items], dtype="str").values
        return self._pandas.array(items, self._pandas.StringDtype("python" if sys.platform == "wasi" else storage))

    def categorical(self, codes: Any, categories: Any, ordered: bool) -> Any:
        if self._distinct(categories).hasnans:
            raise ValueError("categories must not be missing values")
        dtype = self._pandas.CategoricalDtype._from_fastpath(categories, ordered)  # the constructor would hash them
        return self._pandas.Categorical.from_codes(checked_array(codes, "i"), dtype=dtype)

    def times(self, data: Any, zone: str | datetime.timedelta | None) -> Any:
        array = self._pandas.array(checked_array(data, "mM"))
        if zone is None:
            return array
        if isinstance(zone, datetime.timedelta):
            return array.tz_localize("UTC").tz_convert(datetime.timezone(zone))
        if zone.startswith("dateutil/") or not re.fullmatch(r"[\w+-]+(/[\w+-]+){0,2}", zone):  # dateutil opens any path
            raise ValueError("not the name of a time zone")
        return array.tz_localize("UTC").tz_convert(zone)

    def periods(self, ordinals: Any, frequency: str) -> Any:
        dtype = self._pandas.PeriodDtype(_offset(frequency))
        return self._pandas.arrays.PeriodArray(checked_array(ordinals, "i"), dtype=dtype)

    def intervals(self, left: Any, right: Any, closed: str) -> Any:
        return self._pandas.arrays.IntervalArray.from_arrays(self._flat(left), self._flat(right), closed)

    def _index(self, index: Any) -> Any:
        return checked(index, self._pandas.Index)

    def _flat(self, index: Any) -> Any:
        """Checks an index that pandas will expand into an array, and whose items it will compare."""
        if isinstance(self._index(index), self._pandas.MultiIndex):
            raise TypeError("a MultiIndex cannot be part of another index; convert it with to_flat_index()")
        if isinstance(index, self._pandas.RangeIndex):
            self._spend(len(index) * index.dtype.itemsize)
        if index.dtype == object:
            check_comparable(index)
        return index

    def _distinct(self, index: Any) -> Any:
        """Checks for duplicates by sorting, if possible. pandas' own check takes quadratic time if all hashes collide."""
        keys = self._flat(index)
        if isinstance(index, self._pandas.CategoricalIndex):
            keys = self._pandas.Index(index.codes)
        if keys.isna().sum() == 1:
            keys = keys.dropna()
        with contextlib.suppress(TypeError):  # mixed types have no order
            keys = keys.sort_values()
        if keys.is_monotonic_increasing:
            unique = not (keys[1:] == keys[:-1]).any()
        else:
            self._spend(len(keys) ** 2 // 64)
            unique = keys.is_unique
        if not unique:
            raise ValueError("categories and index levels must not repeat")
        return index

    def _content(self, array: Any) -> Any:
        if not isinstance(array, self._pandas.api.extensions.ExtensionArray):
            for item in array if checked_array(array, "biufcmMOS").dtype.hasobject else ():
                _label(item)
        return array


def _offset(frequency: str) -> str:
    if not FREQUENCY.fullmatch(frequency):
        raise ValueError("not the name of a frequency")
    return frequency


def _label(value: Any) -> Any:
    """Refuses the name through which numpy reads any address, since a Series serves its items as attributes."""
    if isinstance(value, str) and value == "__array_interface__":
        raise ValueError("a result must not contain __array_interface__")
    return value
