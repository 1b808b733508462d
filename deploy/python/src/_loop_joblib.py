"""joblib's Parallel for one core."""

import sys
from collections.abc import Iterable, Iterator
from importlib.machinery import PathFinder
from importlib.util import module_from_spec
from typing import Any, NoReturn, Self

from _loop_pool import Function, Worker
from _loop_process import check_shared, scheduler

_settings: list[dict[str, Any]] = [{}]


class parallel_config:
    def __init__(self, backend: object = None, **settings: Any) -> None:
        _settings.append(_configured(backend=backend, **settings))

    def unregister(self, *_: object) -> None:
        _settings.pop()

    def __enter__(self) -> Self:
        return self

    __exit__ = unregister


def _configured(**given: Any) -> dict[str, Any]:
    return _settings[-1] | {name: value for name, value in given.items() if value is not None}


def parallel_backend(backend: object, n_jobs: int = -1, **settings: Any) -> parallel_config:
    return parallel_config(backend, n_jobs=n_jobs, **settings)


def delayed(function: Function) -> Function:
    return lambda *args, **kwargs: (function, args, kwargs)


def cpu_count(only_physical_cores: bool = False) -> int:
    return 1


def effective_n_jobs(n_jobs: int | None = -1) -> int:
    return max(int(_configured(n_jobs=n_jobs).get("n_jobs", 1)), 1)


class Parallel:
    def __init__(
        self, n_jobs: int | None = None, backend: object = None, return_as: str = "list", **settings: Any
    ) -> None:
        self._settings = _configured(n_jobs=n_jobs, backend=backend, **settings)
        self.n_jobs, self.return_as = self._settings.get("n_jobs", 1), return_as

    def _method(self) -> str:
        backend = self._settings.get("backend", "threading" if self._settings.get("prefer") == "threads" else "loky")
        if self.n_jobs == 1 or backend == "sequential":
            return "sequential"
        if backend == "threading" or self._settings.get("require") == "sharedmem":
            return "thread"
        if any(process._method == "loky" for process in scheduler.running) and "backend" not in self._settings:
            return "thread"  # as joblib does for nested loops
        return "fork" if backend == "multiprocessing" else "loky"

    def __call__(self, iterable: Iterable[Any]) -> Any:
        def call_in(worker: Worker) -> Iterator[Any]:
            for function, args, kwargs in iterable:
                yield worker.call(function, *args, **kwargs)
            check_shared(worker.memory)

        method = self._method()
        results: Iterator[Any]
        if method == "sequential":
            results = (function(*args, **kwargs) for function, args, kwargs in iterable)
        else:
            results = call_in(Worker(method, self._settings.get("initializer"), self._settings.get("initargs", ())))
        return list(results) if self.return_as == "list" else results

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        pass


def _missing(name: str) -> NoReturn:
    if name.startswith("_"):
        raise AttributeError(name)
    # `from joblib import dump` would discard the message of an AttributeError.
    raise ImportError(
        f"Sheaf's built-in joblib has no {name}. Add joblib to `packages:` in the job file, or use --package joblib."
    )


def install() -> None:
    """Fills the module joblib, or replaces it with the real package if the job includes that.

    The real package gets this Parallel too: without processes, its own would not copy arguments.
    """
    spec = PathFinder.find_spec("joblib")
    if spec and spec.loader:
        sys.modules["joblib"] = module_from_spec(spec)
        spec.loader.exec_module(sys.modules["joblib"])
    else:
        module = sys.modules["joblib.parallel"] = sys.modules["joblib"]
        vars(module).update(parallel=module, delayed=delayed, cpu_count=cpu_count, __getattr__=_missing)
    for name in ("joblib", "joblib.parallel") if "joblib.parallel" in sys.modules else ():
        for replacement in Parallel, parallel_config, parallel_backend, effective_n_jobs:
            setattr(sys.modules[name], replacement.__name__, replacement)
