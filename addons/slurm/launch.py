"""Runs one task's commands from a Slurm script, which are separated by &&.

Each is either mkdir DIRECTORY ..., or [PWD=DIRECTORY] [NAME=VALUE ...] (FILE | -m MODULE) [ARGUMENT ...].
"""

import contextlib
import gc
import io
import itertools
import os
import runpy
import shlex
import sys


def run(words: list[str], import_dirs: list[str]) -> None:
    while "=" in words[0] and words[0].partition("=")[0].isidentifier():
        name, _, value = words.pop(0).partition("=")
        if name == "PWD":
            os.chdir(value)
        else:
            os.environ[name] = value
    is_module = words[0] == "-m"
    sys.argv = words[1:] if is_module else words
    sys.path[:0] = [os.path.abspath("." if is_module else os.path.dirname(words[0])), *import_dirs]
    try:
        if is_module:
            runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
        else:
            runpy.run_path(sys.argv[0], run_name="__main__")
    except SystemExit as end:
        if end.code:
            raise
    finally:  # the garbage collector may lose what is buffered in a file that the program has left open
        for thing in gc.get_objects():
            if type(thing) in (io.TextIOWrapper, io.BufferedWriter):
                with contextlib.suppress(OSError, ValueError):
                    thing.flush()


def run_in_process(words: list[str], import_dirs: list[str]) -> None:
    """Runs a program, and then undoes as much as possible of what a process of its own would have taken with it."""
    home, environ, path, stdout = os.getcwd(), dict(os.environ), sys.path[:], sys.stdout
    run(words, import_dirs)
    for name, module in list(sys.modules.items()):
        if name != "__main__" and str(getattr(module, "__dict__", {}).get("__file__")).startswith(home + os.sep):
            del sys.modules[name]
    if "logging" in sys.modules:
        sys.modules["logging"].root.handlers.clear()
    if "matplotlib.pyplot" in sys.modules:
        sys.modules["matplotlib.pyplot"].close("all")
    gc.collect()
    os.chdir(home)
    os.environ.clear()
    os.environ.update(environ)
    sys.path[:], sys.stdout = path, stdout
    sys.path_importer_cache.clear()


def main(import_dirs: list[str]) -> None:
    import_dirs = [os.path.abspath(directory) for directory in import_dirs]
    if import_dirs:  # for the scripts that a program starts
        os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [*import_dirs, os.getenv("PYTHONPATH")]))
    groups = itertools.groupby(shlex.split(sys.argv[1]), lambda word: word == "&&")
    *earlier, last = [list(words) for is_separator, words in groups if not is_separator]
    for words in earlier:
        if words[0] == "mkdir":
            for directory in words[1:]:
                os.makedirs(directory, exist_ok=True)
        elif sys.platform == "wasi":
            run_in_process(words, import_dirs)
        elif os.fork() == 0:
            last = words
            break
        elif status := os.waitstatus_to_exitcode(os.wait()[1]):
            sys.exit(status)
    run(last, import_dirs)
    sys.exit()
