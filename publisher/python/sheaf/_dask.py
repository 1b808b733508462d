"""Computes a Dask graph. Dask's own scheduler runs here, and the tasks that are ready together become one job."""

from __future__ import annotations

import contextlib
import functools
import sys
from collections.abc import Callable
from concurrent.futures import Future
from importlib import import_module
from typing import Any

from ._errors import CannotTravel, Error
from ._handover import Handover, MapRows
from ._steps import Step, dictionary

CALLS_AT_ONCE = 100_000


def compute(
    map_rows: MapRows, graph: Any, keys: Any, options: dict[str, Any], environment: Callable[[], object]
) -> Any:
    version = import_module("dask").__version__
    if int(version.partition(".")[0]) < 2025:
        raise Error(f"Dask {version} is too old for Sheaf; upgrade it to 2025.1 or later")
    expressions = graph.walk() if hasattr(graph, "walk") and not environment() else ()
    if any(type(part).__module__.startswith("dask.dataframe") for part in expressions):
        raise CannotTravel("Dask's data frames cannot run in the sandbox; pass pandas' frames to dask.delayed instead")

    def submit(_: object, ready: list[Any]) -> Future[Any]:
        results = _run(map_rows, {key: _translate(node, data.__getitem__) for key, (node, data), *_ in ready})
        future: Future[Any] = Future()
        future.set_result([(key, (result, None), False) for key, result in results.items()])
        return future

    kept = {name: options[name] for name in ("cache", "callbacks") if name in options}
    return import_module("dask.local").get_async(submit, 1, graph, keys, chunksize=CALLS_AT_ONCE, **kept)


def _run(map_rows: MapRows, values: dict[Any, Any]) -> dict[Any, Any]:
    """Replaces each step with its result."""
    keys = [key for key, value in values.items() if type(value) is Step]
    if keys:
        marker = getattr(sys.modules.get("dask.bag.core"), "no_result", object)
        job = Handover(map_rows, [values[key] for key in keys], marker)
        try:
            for row in job:
                values[keys[row.index]] = job.result(row)
        except BaseException:
            with contextlib.suppress(Error):  # the first error is the one to report
                job.cancel()
            raise
    return values


def _translate(node: Any, lookup: Callable[[Any], Any]) -> Any:
    """Returns a node as a Step, which needs none of Dask's graph classes, or its value if that takes no computing."""
    spec = import_module("dask._task_spec")
    if isinstance(node, spec.TaskRef):
        return lookup(node.key)
    if isinstance(node, spec.Alias):
        return lookup(node.target)
    if not isinstance(node, spec.Task):
        return node() if isinstance(node, spec.GraphNode) else node
    args = [_translate(arg, lookup) for arg in node.args]
    kwargs = {name: _translate(arg, lookup) for name, arg in node.kwargs.items()}
    if node.func is spec._execute_subgraph:
        return _fused(*args)
    # Dask builds dictionaries with whatever the user's Python offers, which the sandbox's may lack.
    is_dictionary = kwargs.get("constructor") is getattr(spec.Dict, "constructor", spec.Dict)
    step = Step(dictionary, args, {}) if is_dictionary else Step(node.func, args, kwargs)
    module = str(getattr(node.func, "__module__", ""))
    of_dask = step.__name__ if module.startswith("dask.") else ""
    if "store_chunk" in of_dask:
        raise CannotTravel("tasks cannot write to your arrays or files; compute() the array, and store the result")
    if module.startswith("partd.") or type(node.func).__name__ == "maybe_buffered_partd":
        raise CannotTravel("groupby shuffles through files, which tasks do not share; use foldby instead")
    if any(type(arg).__module__.startswith("fsspec.") for arg in args):
        raise CannotTravel("tasks cannot open your files; read or write them here, outside the Dask graph")
    assembles = isinstance(node, spec.NestedContainer) or of_dask.startswith("finalize")
    return step({}) if assembles and Step not in map(type, [*args, *kwargs.values()]) else step


def _fused(graph: dict[Any, Any], output: Any, names: tuple[Any, ...], *inputs: Any) -> Any:
    given = dict(zip(names, inputs))

    @functools.cache
    def lookup(key: Any) -> Any:
        return given[key] if key in given else _translate(graph[key], lookup)

    return lookup(output)
