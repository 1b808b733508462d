"""Runs in the sandbox, and prints what would stop every task of the script that its argument names.

Only what is certain counts: an import under `if`, `try` or `def` may never be reached.
"""

import ast
import os
import sys
from collections.abc import Iterator
from importlib.util import find_spec

ROOT = "/in/to-check/"


def imported(tree: ast.Module) -> Iterator[tuple[int, str]]:
    for node in tree.body:
        if isinstance(node, ast.Import):
            yield from ((node.lineno, alias.name) for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module and node.level == 0:
            yield node.lineno, node.module


def lack(module: str) -> str:
    """Why a module cannot be imported, without the runtime's advice to do without it."""
    if module == "numba" and find_spec("_numba"):  # its stand-in hides from imports in a try block
        return ""
    try:
        if module not in sys.modules and not find_spec(module):
            __import__(module)
    except ImportError as error:
        if module in ("tkinter", "turtle"):  # an environment would not give them a screen either
            return str(error)
        return str(error).partition(". Sheaf's Python does not have")[0]
    return ""


def mistakes(script: str, provided: set[str]) -> Iterator[str]:
    files = [script]
    searches = "packages.zip" in provided  # with its own archive or sys.path, a script may find anything
    for name in files:
        with open(ROOT + name, "rb") as file:
            source = file.read()
        try:
            compile(source, name, "exec")
        except SyntaxError as error:
            yield f"{name}:{error.lineno}: {type(error).__name__} in Python 3.{sys.version_info.minor}: {error.msg}"
            continue
        searches = searches or b"sys.path" in source
        for line, module in imported(ast.parse(source)):
            path, top = module.replace(".", "/"), module.partition(".")[0]
            files += [f for f in (path + ".py", path + "/__init__.py") if f not in files and os.path.isfile(ROOT + f)]
            if not searches and top not in provided and (why := lack(top)):
                yield f"{name}:{line}: {why}"


def main() -> None:
    with open("/in/provided") as file:
        provided = {*file.read().splitlines(), *(name.removesuffix(".py") for name in os.listdir(ROOT))}
    print(*mistakes(sys.argv[1], provided), sep="\n")


main()
