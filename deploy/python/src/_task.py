"""Makes a started interpreter what a script expects. main.c calls it.

Every task runs this, so it imports only what is built in.
"""

import _frozen_importlib as bootstrap
import _frozen_importlib_external as external
import _sitebuiltins
import builtins
import gc
import posix
import sys
import zipimport

TYPE_CHECKING = False
if TYPE_CHECKING:
    from types import CodeType, FrameType, ModuleType, TracebackType
    from typing import Any

LEFT_OUT = {
    "pandas matplotlib pylab PIL scipy sklearn": "it needs a larger runtime, which naming its package under `packages:` selects",
    "polars pyarrow h5py xarray": "read and write data with csv, numpy or pandas, and analyse the results on your own machine",
    "statsmodels scipy.odr": "use the rest of scipy, or run the job with --requirements",
    "mpi4py": "a task has one core, so use a plain loop and split the job into more tasks",
    "ssl requests": "a task has no network, so give it the data as an input",
    "ctypes cffi numba torch jax tensorflow": "a task cannot load machine code, so use numpy, or a program in C",
    "tkinter turtle curses readline termios": "a task has no screen, so print or write files",
    "sqlite3 dbm mmap": "use plain files, with csv, json, pickle or numpy",
    "lzma": "use gzip, bz2 or zipfile",
}

# How errors begin when a size does not fit in 32 bits.
TOO_LARGE = ("array is too big", "Maximum allowed", "iterator is too large", "cannot fit 'int' into an index-sized")


def no_network(*_: object, **__: object) -> None:
    raise OSError("A task has no network. Download the data first, and give it to the job as an input.")


class NotFound(str):
    """The text of ModuleNotFoundError. A finder that raised it would break importlib.util.find_spec."""

    def format(self, *args: object, **_: object) -> str:
        name = str(args[0])
        text = f"No module named {name!r}"
        for names, advice in LEFT_OUT.items():
            if name in names.split():
                return f"{text}. Sheaf's Python does not have it: {advice}."
        if name in sys.stdlib_module_names or name.startswith("multiprocessing."):
            return f"{text}. Sheaf's Python does not have this part of the standard library."
        if "." in name:
            return text
        return f"{text}. If it is pure Python, add it to `packages:` in the job file, or name it with --package."


class SizeOfLong:
    """Loads a ctypes for sympy alone, which asks it for sizeof(c_long) and nothing else."""

    @staticmethod
    def create_module(spec: bootstrap.ModuleSpec) -> None:
        return None

    @staticmethod
    def exec_module(module: "ModuleType") -> None:
        def sizeof(size: int) -> int:
            sys.modules.pop("ctypes", None)
            return size

        vars(module).update(c_long=4, sizeof=sizeof)


class Finder:
    """Finds what CPython's own finders miss, or find in the wrong order."""

    def __init__(self, folder: str) -> None:
        self.folder = folder

    def find_spec(self, name: str, path: object = None, target: object = None) -> bootstrap.ModuleSpec | None:
        if name in sys.builtin_module_names:  # also inside of a package, as numpy's are
            return bootstrap.BuiltinImporter.find_spec(name)
        if name == "ctypes" and "sympy.external.gmpy" in sys.modules:
            asked = hasattr(sys.modules["sympy.external.gmpy"], "sizeof")
            return None if asked else bootstrap.ModuleSpec(name, SizeOfLong)  # type: ignore[arg-type]
        # The script's own statistics.py comes before the standard library's.
        if path is None and any(posix.access(f"{self.folder}/{name}{end}", 0) for end in (".py", "/__init__.py")):
            return external.PathFinder.find_spec(name) if name in sys.stdlib_module_names else None
        return None


class NumbaFinder:
    """Offers the stand-in only to code that insists on numba. Other code has a fallback of its own, often a faster one."""

    @staticmethod
    def find_spec(name: str, path: object = None, target: object = None) -> bootstrap.ModuleSpec | None:
        if name != "numba" or is_optional(sys._getframe(1)):
            return None
        return bootstrap.ModuleSpec(name, __import__("_numba"))  # type: ignore[arg-type]


def is_optional(frame: "FrameType | None") -> bool:
    """Reports whether a running import, or one of the imports that led to it, is a mere probe or in a try block."""
    import dis

    while frame and not frame.f_globals.get("__name__", "").startswith("sheaf."):
        code = frame.f_code
        if code.co_filename == "<frozen importlib.util>":
            return True
        if not code.co_filename.startswith(("<frozen importlib", "<frozen zipimport")):
            guarded = any(e.start <= frame.f_lasti < e.end for e in vars(dis.Bytecode(code))["exception_entries"])
            if guarded or code.co_name != "<module>":
                return guarded
        frame = frame.f_back
    return False


def print_exception(kind: type[BaseException], error: BaseException, trace: "TracebackType | None") -> None:
    """Prints as CPython does, which suggests names, unless source lines must be read from packages.zip."""
    if kind in (ValueError, OverflowError) and str(error).startswith(TOO_LARGE):
        error.add_note(
            "In WebAssembly, an array must be smaller than 2 GiB. With --requirements and --native it can be larger, "
            "but no task has more than 4 GiB of memory: work in chunks, or split the data among tasks."
        )
    at = trace
    while at and not isinstance(at.tb_frame.f_globals.get("__loader__"), zipimport.zipimporter):
        at = at.tb_next
    if at is None or issubclass(kind, MemoryError):
        sys.__excepthook__(kind, error, trace)
        return
    import traceback

    traceback.print_exception(kind, error, trace)


def read(script: str) -> bytes:
    try:
        with open(script, "rb") as file:
            source = file.read()
    except OSError as error:
        print(f"The script {script} cannot be read: {error.strerror}.", file=sys.stderr)
        sys.exit(2)
    if b"\0" in source:
        print(f"The script {script} is not plain text: save it as UTF-8.", file=sys.stderr)
        sys.exit(2)
    return source


def prepare() -> bytes:
    """Returns the source of the script that sys.argv names."""
    posix.chdir("/out")
    for system in filter(None, (posix, sys.modules.get("os"))):
        vars(system).update(sched_getaffinity=lambda pid: {0})
    gc.set_threshold(10_000)  # at 700, scripts that make many objects spend a sixth of their time in the collector
    script = sys.argv[0]
    folder = script.rpartition("/")[0] or "/in"
    sys.path[:] = dict.fromkeys([folder, "/in", "/in/packages.zip", *sys.path])
    sys.meta_path.insert(0, Finder(folder))
    sys.meta_path.append(NumbaFinder)
    sys.excepthook = print_exception
    vars(sys)["_stdlib_dir"] = "/lib"  # gives frozen modules a __file__
    vars(bootstrap)["_ERR_MSG"] = NotFound("No module named {!r}")
    vars(builtins).update({name: _sitebuiltins.Quitter(name, "Ctrl-D") for name in ("exit", "quit")})
    if script == "-c":
        return sys.argv.pop(1).encode(errors="surrogateescape")
    vars(sys.modules["__main__"]).update(
        __file__=script, __cached__=None, __loader__=external.SourceFileLoader("__main__", script)
    )
    return read(script)


def uses_steps(code: "CodeType") -> bool:
    import dis

    loads = ("LOAD_NAME", "LOAD_GLOBAL")
    if "steps" in code.co_names and any(i.opname in loads and i.argval == "steps" for i in dis.get_instructions(code)):
        return True
    return any(uses_steps(inner) for inner in code.co_consts if isinstance(inner, type(code)))


def steps(script: "CodeType", names: dict[str, object]) -> object:
    """Returns steps() if the script defines such a generator and does not use it itself, or else None."""
    function: Any = names.get("steps")
    if type(function).__name__ != "function":
        return None
    generator = 0x20  # inspect.CO_GENERATOR
    if function.__code__ not in script.co_consts or not function.__code__.co_flags & generator or uses_steps(script):
        return None
    try:
        return function()
    except TypeError:  # it needs arguments; none of its code has run
        return None
