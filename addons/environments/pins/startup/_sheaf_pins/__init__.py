"""Removes sources of chance that no variable or C function controls, and makes up for missing cores and displays.

Every Python process in a pinned image imports this at start-up, so it must load quickly and work from Python 3.7 on.
Modules are adjusted when the script imports them.
"""

from __future__ import annotations

import os
import sys
import time

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any


class _Counter:
    """A perf_counter that locks and queues do not advance. Like a built-in function, it does not bind as a method."""

    def __init__(self, name: str, read: Callable[[int], float]) -> None:
        self.__name__ = self.__qualname__ = name
        self.__module__ = "time"
        self._read = read

    def __call__(self) -> float:
        return self._read(time.CLOCK_MONOTONIC_RAW)

    def __reduce__(self) -> str:
        return self.__name__


class _PollingTime:
    """Stands in for the time module in code that polls, and leaves the clocks that scripts print untouched."""

    def __getattr__(self, name: str) -> Any:
        return getattr(time, "monotonic" if name == "time" else name)

    def sleep(self, seconds: float) -> None:
        time.sleep(min(seconds, 0.01))  # POLLING in wait.c


def _hide_polling(module: Any) -> None:
    if module.time is time:
        module.time = _PollingTime()


def _kill_without_pgrep(module: Any) -> None:
    """After an item fails, loky needs pgrep or psutil to stop its workers, and hangs if it has neither."""
    module._posix_recursive_kill = module._kill


def _stop_monitor(module: Any) -> None:
    module.tqdm.monitor_interval = 0  # this thread redraws progress bars in real time


def _hide_font_notice(_: Any) -> None:
    """matplotlib says that it is building its font cache only on machines where that takes five seconds."""
    import logging

    logger = logging.getLogger("matplotlib.font_manager")
    logger.addFilter(lambda record: "building the font cache" not in str(record.msg))


def _bound_autorange(module: Any) -> None:
    """Timer.autorange would repeat a statement forever, since any number of repetitions takes one step of the clock."""

    def autorange(self: Any, callback: Any = None, target_time: float | None = None) -> tuple[int, float]:
        taken = self.timeit(1)
        if callback:
            callback(1, taken)
        return 1, taken

    if os.environ.get("SHEAF_CLOCK_STEP") != "real":
        module.Timer.autorange = autorange


def _exact_reciprocals(module: Any) -> None:
    """Keeps numba's fastmath from using the approximate instructions on which Intel and AMD disagree."""
    original = module.FastMathOptions.__init__

    def initialize(self: Any, *args: Any, **kwargs: Any) -> None:
        original(self, *args, **kwargs)
        flags = {"nnan", "ninf", "nsz", "contract", "reassoc"}
        self.flags = flags if "fast" in self.flags else flags & self.flags

    module.FastMathOptions.__init__ = initialize


def _ignore_thread_count(module: Any) -> None:
    """numba refuses to use more threads than the machine has cores."""
    if module.config.NUMBA_NUM_THREADS == 1:
        module.set_num_threads = module.core.extending.register_jitable(lambda n: None)


def _ignore_windows(module: Any) -> None:
    """Makes matplotlib.use("TkAgg") and its like harmless."""
    original = module.use

    def use(backend: str, *args: Any, **kwargs: Any) -> None:
        needs_display = backend.lower().startswith(("gtk", "macosx", "nbagg", "qt", "tk", "webagg", "wx"))
        original("agg" if needs_display else backend, *args, **kwargs)

    module.use = use


def _skip_event_loop(module: Any) -> None:
    """Nobody watches during plt.pause, and no click will end plt.waitforbuttonpress."""
    module.FigureCanvasBase.start_event_loop = lambda self, timeout=0: None


def _cpu_count() -> int:
    """Scripts leave a core or two free, and would be left with no workers. Libraries get the true number."""
    cores = len(os.sched_getaffinity(0))
    if cores > 1:  # the job has chosen this number
        return cores
    caller = sys._getframe()
    while caller.f_back and caller.f_code.co_name in ("_cpu_count", "cpu_count"):
        caller = caller.f_back
    return 1 if caller.f_code.co_filename.startswith(os.path.dirname(os.__file__)) else 4


def _in_pools(name: str) -> Callable[[Any], None]:
    def adjust(module: Any) -> None:
        from . import pools

        getattr(pools, name)(module)

    return adjust


_ADJUSTMENTS: dict[str, list[Callable[[Any], None]]] = {
    "concurrent.futures._base": [_in_pools("order_futures")],
    "concurrent.futures.thread": [_in_pools("order_executor")],
    "joblib.externals.loky.backend.utils": [_kill_without_pgrep],
    "joblib.parallel": [_hide_polling, _in_pools("order_joblib")],
    "loky.backend.utils": [_kill_without_pgrep],
    "matplotlib": [_ignore_windows],
    "matplotlib.backend_bases": [_skip_event_loop],
    "matplotlib.cbook": [_hide_font_notice],
    "multiprocess.dummy": [_in_pools("order_threads")],
    "multiprocess.process": [_in_pools("order_processes")],
    "multiprocessing.dummy": [_in_pools("order_threads")],
    "multiprocessing.process": [_in_pools("order_processes")],
    "numba": [_ignore_thread_count],
    "numba.core.cpu_options": [_exact_reciprocals],
    "subprocess": [_hide_polling],
    "timeit": [_bound_autorange],
    "tqdm.std": [_stop_monitor],
}


def _adjust(name: str, module: Any) -> None:
    try:
        for adjust in _ADJUSTMENTS[name]:
            adjust(module)
    except AttributeError:
        return  # an unfamiliar version must still work, even if its results vary


class _Loader:
    def __init__(self, loader: Any) -> None:
        self._loader = loader

    def __getattr__(self, name: str) -> Any:
        return getattr(self._loader, name)

    def exec_module(self, module: Any) -> None:
        module.__loader__ = module.__spec__.loader = self._loader
        self._loader.exec_module(module)
        _adjust(module.__name__, module)


class _Finder:
    def find_spec(self, name: str, path: Any = None, target: Any = None) -> Any:
        if name not in _ADJUSTMENTS:
            return None
        from importlib.machinery import PathFinder

        spec: Any = PathFinder.find_spec(name, path, target)
        if spec and hasattr(spec.loader, "exec_module"):
            spec.loader = _Loader(spec.loader)
        return spec


# This runs on import, because Python may process a .pth file twice.
vars(time).update(
    perf_counter=_Counter("perf_counter", time.clock_gettime),
    perf_counter_ns=_Counter("perf_counter_ns", time.clock_gettime_ns),
)
vars(os).update(cpu_count=_cpu_count)
for _name in _ADJUSTMENTS.keys() & sys.modules.keys():
    _adjust(_name, sys.modules[_name])
sys.meta_path.insert(0, _Finder())
