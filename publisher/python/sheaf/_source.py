"""Finds the source of a function, and checks that it matches the loaded code."""

from __future__ import annotations
import __future__

import ast
import bisect
import contextlib
import dis
import functools
import inspect
import linecache
import os
import re
import tokenize
from collections.abc import Iterator
from types import CodeType, FunctionType

from ._reads import instructions, nested
from ._rebuild import Source

MISSING = (
    "the source code of {} is missing or has changed since it was loaded; "
    "define it in a file or a notebook, or reload its module"
)

compiled = functools.lru_cache(maxsize=4096)(Source.compile)


def source_of(f: FunctionType) -> Source | None:
    """Returns the function's own lines, or None if Python has not kept them or the file has changed."""
    for text in _texts(f):
        source = _find(f.__code__, file_of(f), text)
        if source:
            return source
    return None


def file_of(f: FunctionType) -> str:
    file = os.path.basename(f.__code__.co_filename)  # volunteers see inputs, and folders tell of their owner
    if "get_ipython" in f.__globals__ and not os.path.exists(f.__code__.co_filename):
        return "cell-" + re.sub(r"^<ipython-input-\d+-(\w+)>$", r"\1", file)  # the same each time that it is run
    return file


def relocated(code: CodeType, file: str) -> CodeType:
    constants = tuple(relocated(c, file) if isinstance(c, CodeType) else c for c in code.co_consts)
    return code.replace(co_filename=file, co_consts=constants)


def _texts(f: FunctionType) -> Iterator[str]:
    """Yields the function's file as it is now, and then as Python remembers it. Either may be the loaded version."""
    code = f.__code__
    remembered = linecache.getlines(code.co_filename, f.__globals__)
    if os.path.isfile(code.co_filename):
        with contextlib.suppress(OSError, SyntaxError, UnicodeError), tokenize.open(code.co_filename) as file:
            yield file.read()
    with contextlib.suppress(OSError):
        yield "\n".join(line.rstrip("\r\n") for line in remembered or inspect.findsource(code)[0])


@functools.lru_cache(maxsize=1024)
def _find(code: CodeType, file: str, text: str) -> Source | None:
    flags = code.co_flags & __future__.annotations.compiler_flag
    lines, shape = text.split("\n"), _shape(code)
    with contextlib.suppress(SyntaxError, ValueError):
        definitions = _definitions(text)
        places = [line for name, line in definitions if name == code.co_name]
        for line in sorted(places, key=lambda line: abs(line - code.co_firstlineno)):
            nodes = definitions[code.co_name, line]  # lambdas may share a line
            for node, owner in nodes:
                source = Source(_cut(lines, node), file, node.lineno, code.co_freevars, owner, flags)
                if _shape(compiled(source)) == shape:
                    return source
                if len(nodes) == 1 and line == code.co_firstlineno and _comes_from(code, text, flags):
                    return source
    return None


def _comes_from(code: CodeType, text: str, flags: int) -> bool:
    """Reports whether a file is the origin of code that compiles differently by itself."""
    if any("@pytest_ar" in part.co_names for part in nested(code)):  # pytest rewrites assertions
        return True
    return code in nested(compile(text, code.co_filename, "exec", flags, dont_inherit=True))


@functools.lru_cache(maxsize=32)
def _definitions(text: str) -> dict[tuple[str, int], list[tuple[ast.stmt | ast.expr, str]]]:
    """All functions of a file with the classes around them, by name and first line."""
    found: dict[tuple[str, int], list[tuple[ast.stmt | ast.expr, str]]] = {}
    queue: list[tuple[ast.AST, str]] = [(ast.parse(text), "_")]
    for node, owner in queue:
        if isinstance(node, ast.Lambda):
            found.setdefault(("<lambda>", node.lineno), []).append((node, owner))
        elif isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)):
            line = node.decorator_list[0].lineno if node.decorator_list else node.lineno
            found[node.name, line] = [(node, owner)]
        inner = node.name if isinstance(node, ast.ClassDef) else owner
        queue += [(child, inner) for child in ast.iter_child_nodes(node)]
    return found


def _cut(lines: list[str], node: ast.stmt | ast.expr) -> str:
    own = [line.encode() for line in lines[node.lineno - 1 : node.end_lineno]]  # columns count bytes
    own[-1] = own[-1][: node.end_col_offset]
    if isinstance(node, ast.Lambda):
        own[0] = b" " * node.col_offset + own[0][node.col_offset :]
    return b"\n".join(own).decode()


def _shape(code: CodeType) -> list[object]:
    """What code does, without what depends on its surroundings: calls into an imported module are compiled apart."""
    kind = code.co_flags & (inspect.CO_VARARGS | inspect.CO_VARKEYWORDS | inspect.CO_GENERATOR | inspect.CO_COROUTINE)
    shape: list[object] = [code.co_varnames, code.co_argcount, code.co_posonlyargcount, code.co_kwonlyargcount, kind]
    steps = instructions(code)
    place = functools.partial(bisect.bisect_left, [i.offset for i in steps])
    for entry in getattr(dis.Bytecode(code), "exception_entries", ()):
        shape.append((place(entry.start), place(entry.end), place(entry.target)))
    for i in steps:
        value = code.co_consts[i.arg or 0] if i.opcode in dis.hasconst else i.argval  # dis omits keywords' names
        if isinstance(value, CodeType):
            shape.append(_shape(value))
        elif i.opcode in dis.hasjrel + dis.hasjabs:
            shape.append((i.opname, place(value)))
        elif isinstance(value, frozenset):
            shape.append(sorted(map(repr, value)))
        elif not (isinstance(value, str) and "<locals>." in value):
            shape.append((i.opname.replace("LOAD_METHOD", "LOAD_ATTR"), repr(value)))
    return shape
