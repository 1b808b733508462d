"""Pickles the values of pandas, scipy and scikit-learn for the large WebAssembly runtimes.

A library's own pickles do if its version is the same there, unless they hold pyarrow's arrays or depend on the size of
a pointer. For another version, values are rebuilt by public constructors where possible.
"""

from __future__ import annotations

import functools
import inspect
import operator
import sys
from typing import Any

from . import _pandas, _rebuild, _scipy, _stack
from ._errors import CannotTravel
from ._stand_ins import Call

Reduced = tuple[Any, ...]

ESTIMATOR_SETTINGS = ("_sklearn_output_config", "_metadata_request")  # what clone() keeps besides the parameters


def reduce(obj: Any, top: str) -> Reduced | None:
    """Returns how to rebuild an instance of one of that library's classes, or None if its own way will do."""
    differs = bool(_stack.other_version(top))
    if top == "pandas":
        return _strings(obj) or (_of_pandas(obj) if differs else None)
    if top == "scipy":
        return tree(obj) or _distribution(obj) or (_sparse(obj) if differs else None)
    return _estimator(obj) if top == "sklearn" and differs else None


def _strings(obj: Any) -> Reduced | None:
    """Tasks have no pyarrow, so they store strings as Python's objects."""
    pandas = sys.modules["pandas"]
    dtype = obj.dtype if isinstance(obj, pandas.api.extensions.ExtensionArray) else obj
    if not isinstance(dtype, pandas.StringDtype) and not (type(dtype).__name__ == "ArrowDtype" and dtype.kind == "U"):
        return None
    if obj is dtype:
        return pandas.StringDtype, ("python", dtype.na_value)
    return pandas.array, (obj.to_numpy(object, na_value=None).tolist(), dtype)


def _of_pandas(obj: Any) -> Reduced | None:
    pandas = sys.modules["pandas"]
    if isinstance(obj, (pandas.api.extensions.ExtensionDtype, pandas.Interval)):
        return None
    if isinstance(obj, (pandas.DatetimeIndex, pandas.TimedeltaIndex)):  # the names of frequencies have changed
        return _constructor(obj, freq=obj.freq, name=obj.name), (obj.array,)
    try:
        parts = _pandas.parts(obj)
    except TypeError:
        raise CannotTravel(_only_for_same_version(f"data of the type {getattr(obj, 'dtype', '')}", "pandas")) from None
    if parts is None:
        return None
    reduced = _rebuild.from_parts, (_pandas.build, _copied(parts))
    if isinstance(obj, (pandas.DataFrame, pandas.Series)) and not obj.flags.allows_duplicate_labels:
        return operator.methodcaller("set_flags", allows_duplicate_labels=False), (Call(*reduced),)
    return reduced


def _copied(part: Any) -> Any:
    """pandas hands out read-only views, and lets frames share memory until one is written to."""
    if type(part) is list:
        return list(map(_copied, part))
    arrays = sys.modules["numpy"].ndarray, sys.modules["pandas"].api.extensions.ExtensionArray
    return part.copy() if isinstance(part, arrays) else part


def _sparse(obj: Any) -> Reduced | None:
    parts = _scipy.parts(obj)
    return (_rebuild.from_parts, (_scipy.build, parts)) if parts else None


def tree(obj: Any) -> Reduced | None:
    """The pickle of a k-d tree holds its nodes as they are in memory, so tasks build the tree again."""
    spatial = sys.modules.get("scipy.spatial")
    if not spatial or not isinstance(obj, spatial.cKDTree):
        return None
    if type(obj) not in (spatial.cKDTree, spatial.KDTree):
        raise CannotTravel("a subclass of scipy's k-d tree cannot be rebuilt in WebAssembly; create it in the task")
    make = _constructor(obj, leafsize=obj.leafsize, boxsize=obj.boxsize)
    return make, (obj.data,), getattr(obj, "__dict__", None) or None, None, None, _rebuild.fill


def _distribution(obj: Any) -> Reduced | None:
    """Finds a distribution by its name, unless it has a generator or settings of its own."""
    stats = sys.modules.get("scipy.stats")
    family = obj.dist if stats and isinstance(obj, stats.distributions.rv_frozen) else obj
    if not stats or not isinstance(family, (stats.rv_continuous, stats.rv_discrete)):
        return None
    public: Any = vars(stats).get(family.name)
    if type(public) is not type(family) or family.random_state is not sys.modules["numpy.random.mtrand"]._rand:
        return None
    overrides = any(
        isinstance(getattr(type(family), name, None), (str, int, float)) for name in vars(family).keys() - {"__doc__"}
    )
    if overrides or (family.a, family.b) != (public.a, public.b):
        return None
    if obj is public:
        return getattr, (stats, family.name)
    if obj is not family and vars(obj).keys() <= {"a", "args", "b", "dist", "kwds"}:
        return functools.partial(public, **obj.kwds), obj.args
    return None


def _estimator(obj: Any) -> Reduced | None:
    """Passes only the parameters that were changed, because others come and go, as do placeholders for defaults."""
    if not isinstance(obj, sys.modules["sklearn.base"].BaseEstimator):
        return None
    kind, params = type(obj), obj.get_params(deep=False)
    added = vars(obj).keys() - vars(kind(**params)).keys()
    if any(name.endswith("_") or name == "_tfidf" for name in added):
        raise CannotTravel(_only_for_same_version(f"a fitted {kind.__name__}", "sklearn"))
    defaults = {name: parameter.default for name, parameter in inspect.signature(kind).parameters.items()}
    changed = {name: value for name, value in params.items() if not _is_default(value, defaults.get(name, ...))}
    state = {name: vars(obj)[name] for name in sorted(added) if name in ESTIMATOR_SETTINGS or name[0] != "_"}
    return _constructor(obj, **changed), (), state or None, None, None, _rebuild.fill


def _constructor(obj: object, /, **keywords: Any) -> Any:
    kind: Any = type(obj)
    return functools.partial(kind, **keywords)


def _is_default(value: Any, default: Any) -> bool:
    return value is default or (type(value) is type(default) and type(value) in (int, float, str) and value == default)


def _only_for_same_version(what: str, top: str) -> str:
    package, version = _stack.LIBRARIES[top]
    return f"tasks have {package} {version}, which cannot read {what} from version {_stack.other_version(top)}"
