"""Imports the libraries before the snapshot is taken, and fits the snapshot to each task. snapshot.c calls it."""

import atexit
import gc
import io
import os
import random
import sys
import time
from bz2 import BZ2File
from contextlib import suppress
from gzip import GzipFile
from importlib import import_module
from types import ModuleType
from typing import Any
from zipfile import ZipFile

import _task

# Other parts of the libraries are imported when a script asks for them.
PRELOADED = """argparse csv json numpy.fft numpy.random pandas pandas.io.formats.csvs pandas.io.formats.string
    matplotlib.pyplot matplotlib.backends.backend_svg _screen PIL.PngImagePlugin
    scipy.integrate scipy.interpolate scipy.optimize scipy.signal scipy.stats
    sklearn.cluster sklearn.datasets sklearn.ensemble sklearn.linear_model sklearn.model_selection sklearn.pipeline"""

_modules: dict[str, ModuleType] = {}
_first_state: dict[str, Any] = {}  # of numpy's global generator


def load() -> None:
    atexit.register(_skip_teardown)
    atexit.register(_flush_files, sys.stdout, sys.stderr)
    sys.meta_path.insert(0, _task.Finder("/site"))
    vars(sys)["_stdlib_dir"] = "/lib"
    for name in PRELOADED.split():
        if not name.startswith(("scipy", "sklearn")) or os.path.isdir("/site/sklearn"):
            import_module(name)
    import_module("_screen").install()
    del sys.meta_path[0]
    _modules.update((name, module) for name, module in sys.modules.items() if name != "__main__")
    gc.collect()
    gc.freeze()  # the collector would write to every page, and tasks could not share them


def _skip_teardown() -> None:
    """Keeps the interpreter from taking the libraries apart when the task ends, which takes longer than many tasks."""
    for name in _modules:
        if name.partition(".")[0] not in sys.stdlib_module_names:
            sys.modules.pop(name, None)


def _flush_files(*frozen: Any) -> None:
    """Saves what was written to files that a library still refers to, and which therefore will never be closed."""
    buffered, compressed = (io.TextIOWrapper, io.BufferedWriter, io.BufferedRandom), (GzipFile, BZ2File, ZipFile)
    kinds = buffered + compressed
    files = [file for file in (*frozen, *gc.get_objects()) if type(file) in kinds]
    for layer, finish in (buffered, "flush"), (compressed, "close"), (buffered, "flush"):
        for file in files:
            if type(file) in layer:
                with suppress(ValueError):  # it is closed already
                    getattr(file, finish)()


def resume(arguments: list[bytes], environment: list[bytes]) -> None:
    sys.argv[:] = map(os.fsdecode, arguments)
    for entry in environment:
        name, _, value = entry.partition(b"=")
        os.environb[name] = value
    # The original may have been told that standard input is no file.
    vars(sys)["__stdin__"] = sys.stdin = open(0, errors=sys.stdin.errors, newline="\n", closefd=False)  # noqa: SIM115
    random.seed()
    sys.modules["numpy.random"].seed()
    _first_state.update(sys.modules["numpy.random"].get_bit_generator().state["state"])
    vars(sys.modules["logging"])["_startTime"] = time.time()
    _prefer_own_modules()
    if os.path.isfile("/in/matplotlibrc"):
        sys.modules["matplotlib"].rc_file("/in/matplotlibrc", use_default_template=False)
    if os.environ.get("MPLBACKEND"):
        sys.modules["matplotlib"].rcParams["backend"] = os.environ["MPLBACKEND"]


def is_unused(bits: Any) -> bool:
    """Tells process pools whether numpy's global generator is still as the task found it."""
    state = bits.state["state"]
    return bool(state.get("pos") == _first_state["pos"] and (state["key"] == _first_state["key"]).all())


def _prefer_own_modules() -> None:
    """Lets the script import its own signal.py or six.py. The libraries keep the modules that they have."""
    folder = os.path.dirname(sys.argv[0]) or "/in"
    for entry in os.listdir(folder) if os.path.isdir(folder) else ():
        top = entry.removesuffix(".py")
        own = top in _modules and (top != entry or os.path.isfile(f"{folder}/{entry}/__init__.py"))
        if own and top not in sys.builtin_module_names and f"{folder}/{entry}" != sys.argv[0]:
            for name in _modules:
                if name.partition(".")[0] == top:
                    sys.modules.pop(name, None)
