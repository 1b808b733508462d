"""Compiles the standard library and numpy into library.bin, and writes modules.c, the tables that CPython finds them by.

link.sh calls it, with a Python of the same version.
"""

import marshal
import re
from collections.abc import Iterator
from pathlib import Path

CPYTHON = Path("../cpython")
NUMPY = Path("../numpy")

# Tools, tests, and what needs processes, a network, a screen or a library that is not there.
LEFT_OUT = re.compile(
    r"""(.*\.tests? | .*\.__main__ | test | __hello__ | __phello__ | _aix_support | _osx_support | antigravity | cgi | cgitb
    | crypt | ctypes | curses | dbm | distutils | ensurepip | ftplib | idlelib | imaplib | lib2to3 | lzma | mailbox | msilib
    | multiprocessing | nntplib | poplib | pty | pydoc_data | smtpd | smtplib | sqlite3 | ssl | telnetlib | tkinter | tty
    | turtle | turtledemo | venv | wsgiref | xmlrpc | asyncio\.windows_\w+
    | numpy\.(_build_utils | _core\.code_generators | _pyinstaller | conftest | distutils | f2py | typing\.mypy_plugin))$""",
    re.VERBOSE,
)
# CPython has these as ready objects.
BUILT_IN = re.compile(
    r"""(_collections_abc | _sitebuiltins | abc | codecs | genericpath | io | ntpath | os | posixpath | runpy | site | stat
    | zipimport | importlib\.(_bootstrap | _bootstrap_external | machinery | util))$""",
    re.VERBOSE,
)
# Modules that are made up here: what sysconfig knows, and those that only add texts for help() to numpy.
GIVEN = {
    "_sysconfigdata__wasi_wasm32-wasi": "build_time_vars = {'EXT_SUFFIX': '.so', 'SIZEOF_VOID_P': 4, 'TZPATH': ''}",
    "numpy._core._add_newdocs": "",
    "numpy._core._add_newdocs_scalars": "",
    # Pools run as plain loops: see src/_loop_*.py.
    "concurrent.futures.process": "from _loop_futures import BrokenProcessPool, ProcessPoolExecutor",
    "concurrent.futures.thread": "from _loop_futures import BrokenThreadPool, ThreadPoolExecutor",
    "joblib": "import _loop_joblib; _loop_joblib.install()",
    "multiprocessing": "from . import context, pool, process; globals().update(context.EXPORTS, __all__=[*context.EXPORTS])",
    "multiprocessing.context": "from _loop_context import *",
    "multiprocessing.dummy": (
        "from . import TimeoutError, cpu_count, freeze_support; from .pool import ThreadPool as Pool; from queue import Queue\n"
        "from threading import BoundedSemaphore, Event, Lock, RLock, Semaphore, current_thread as current_process"
    ),
    "multiprocessing.pool": "from _loop_pool import *",
    "multiprocessing.process": "from _loop_process import *",
    "multiprocessing.sharedctypes": "from . import Array, RawArray, RawValue, Value",
    "multiprocessing.util": "def debug(*args): pass",  # for the real joblib
}
# Scripts often log where they run, and WASI knows neither hosts nor users. Attempts to connect get a clear error.
APPENDED = {
    "socket": (
        "def gethostname(): return 'sheaf'\ndef getfqdn(name=''): return name or 'sheaf'\n"
        "from _task import no_network as getaddrinfo\nsocket.__init__ = gethostbyname = getaddrinfo"
    ),
    "urllib.request": "HTTPHandler.https_open = FTPHandler.ftp_open = socket.getaddrinfo",
    "getpass": "def getuser(): return os.environ.get('USER', 'sheaf')",
}


def find(path: Path, package: str = "") -> Iterator[tuple[str, Path]]:
    """Yields the name and the file of each module at or below path."""
    name = package + path.stem
    if LEFT_OUT.match(name) or BUILT_IN.match(name):
        return
    if path.suffix == ".py":
        yield name.removesuffix(".__init__"), path
    elif (path / "__init__.py").exists():
        for child in path.iterdir():
            yield from find(child, name + ".")


def extensions() -> list[str]:
    """Returns the names of numpy's modules in C."""
    folders = re.findall(r"^(\S+?)\.cpython-", (NUMPY / "build/objects").read_text(), re.MULTILINE)
    return sorted({folder.replace("/", ".") for folder in folders})


def main() -> None:
    roots = [*(CPYTHON / "Lib").iterdir(), NUMPY / "numpy", *Path(__file__).parent.glob("src/*.py")]
    files = dict(module for root in roots for module in find(root))
    files["numpy.__config__"] = NUMPY / "build/numpy/__config__.py"

    library = bytearray()
    lines = ["#include <Python.h>", "extern const unsigned char library[];", "static const struct _frozen frozen[] = {"]
    for name in sorted(files.keys() | GIVEN.keys()):
        source = GIVEN[name].encode() if name in GIVEN else files[name].read_bytes()
        source += APPENDED.get(name, "").encode()
        code = marshal.dumps(compile(source, f"<frozen {name}>", "exec", dont_inherit=True))
        is_package = files[name].stem == "__init__" if name in files else name == "multiprocessing"
        lines.append(f'{{"{name}", library + {len(library)}, {len(code)}, {is_package:d}}},')
        library += code
    lines.append("{0}};")

    added = []
    for name in extensions():  # CPython tells a module its whole name only when it loads a shared library
        init = "PyInit_" + name.rpartition(".")[2]
        lines.append(f"PyObject *{init}(void);")
        lines.append(f'static PyObject *named_{init}(void) {{ _Py_PackageContext = "{name}"; return {init}(); }}')
        added.append(f'PyImport_AppendInittab("{name}", named_{init});')
    lines += ["void add_modules(void) {", "PyImport_FrozenModules = frozen;", *added, "}", ""]

    Path("library.bin").write_bytes(library)
    Path("modules.c").write_text("\n".join(lines))


if __name__ == "__main__":
    main()
