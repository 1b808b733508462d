"""Recognizes random generators, and whether the user seeded them."""

from __future__ import annotations

import ast
import contextlib
import functools
import linecache
import random
import re
import sys
import traceback
from collections.abc import Iterable, Iterator
from types import BuiltinFunctionType, MethodType
from typing import Any

CONSTRUCTOR = r"\b(?:default_rng|SeedSequence|PCG64|PCG64DXSM|MT19937|Philox|SFC64)\("
REMEDY = "create the generator inside the function, seeded from a parameter"


def state_of(value: Any) -> int | None:
    """Returns a hash of a generator's state, or None for any other value."""
    if isinstance(value, random.Random) and not isinstance(value, random.SystemRandom):
        return hash(repr(value.getstate()))
    numpy = sys.modules.get("numpy.random")
    if numpy and isinstance(value, numpy.BitGenerator):
        return hash(repr(value.state))
    if numpy and isinstance(value, numpy.RandomState):
        return hash(repr(value.get_state(legacy=False)))
    if type(value) is getattr(sys.modules.get("torch"), "Generator", None):
        return hash(bytes(value.get_state().tolist()))
    return None


def is_generator(value: Any) -> bool:
    """Reports whether a value is a generator, or one of its methods."""
    owner = value.__self__ if isinstance(value, (MethodType, BuiltinFunctionType)) else value
    return type(owner).__module__.startswith("numpy.random") or state_of(owner) is not None


def unseeded(generator: Any, name: str, files: Iterable[str]) -> bool:
    """Reports whether a generator was evidently created without a seed. Only numpy's new generators remember that."""
    if type(generator).__module__.partition(".")[0] not in ("random", "numpy"):
        return False
    text, variable = "\n".join(_texts(files)), re.escape(name.rpartition(".")[2])
    entropy = getattr(getattr(generator, "_seed_seq", None), "entropy", None)
    if isinstance(entropy, int):  # numpy draws 128 bits, but a hash may have as many
        drawn = 96 < entropy.bit_length() <= 128 and str(entropy) not in text and f"{entropy:x}" not in text.lower()
        made = rf"\b{variable} *(?::.*)?=.*{CONSTRUCTOR}.*"
        lines = re.findall("^" + made, text, re.MULTILINE) or re.findall(made, text) or [text]
        return drawn and any(re.search(rf"{CONSTRUCTOR}\s*((\w+=)?None)?\)", line) for line in lines)
    changes = re.findall(rf"\b{variable}(?: = |\.seed|\.set_?state)(.*)", text)
    return bool(changes) and all(re.match(r"[\w.]*Random(State)?\(\)", change) for change in changes)


def global_generator(value: Any) -> str | None:
    """Returns the module whose hidden generator a function such as random.gauss draws from."""
    if isinstance(value, (MethodType, BuiltinFunctionType)):
        for module in ("random", "numpy.random"):
            if getattr(sys.modules.get(module), getattr(value, "__name__", ""), None) is value:
                return module
    return None


def seeded_globally(module: str, files: Iterable[str]) -> bool:
    if module == "random":
        return _reaches_seed(_texts(files))
    if module == "torch":
        return bool(sys.modules["torch"].initial_seed() < 2**32)  # its own seeds are longer
    return getattr(sys.modules[module].mtrand._rand._bit_generator, "_seed_seq", True) is None


def _reaches_seed(texts: list[str]) -> bool:
    """Reports whether top-level code or a running function leads to a call of random.seed."""
    calls = [call for text in texts for call in _calls(text)] if any("seed" in text for text in texts) else []
    reached: set[str] = set()
    frames = [frame for frame, _ in traceback.walk_stack(sys._getframe())]
    found = {"<module>", *(f.f_code.co_name for f in frames if f.f_globals.get("__package__") != __package__)}
    while found:
        reached |= found
        found = {called for caller, called in calls if caller in found} - reached
    return "random.seed" in reached


@functools.lru_cache(maxsize=1024)
def _calls(text: str) -> set[tuple[str, str]]:
    """Returns the names of the caller and the callee for each call in a source text."""
    found = set()
    with contextlib.suppress(SyntaxError, ValueError):
        tree = ast.parse(text)
        seeders = set(_names_of_seed(tree))
        queue: list[tuple[ast.AST, str]] = [(tree, "<module>")]
        for node, caller in queue:
            if isinstance(node, ast.Call):
                called = getattr(node.func, "attr", getattr(node.func, "id", ""))
                function, _, arguments = (ast.unparse(node) if called in seeders else "").partition("(")
                seeds = function in seeders and not arguments.startswith((")", "None"))
                found.add((caller, "random.seed" if seeds else called))
            elif isinstance(node, ast.ClassDef):
                found |= {(node.name, "__init__"), (node.name, "__post_init__")}
            inner = node.name if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)) else caller
            queue += [(child, inner) for child in ast.iter_child_nodes(node)]
    return found


def _names_of_seed(tree: ast.AST) -> Iterator[str]:
    yield from ("seed", "random.seed")
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            yield from (f"{alias.asname}.seed" for alias in node.names if alias.name == "random" and alias.asname)
        elif isinstance(node, ast.ImportFrom) and node.module == "random":
            yield from (alias.asname for alias in node.names if alias.name == "seed" and alias.asname)


def _texts(files: Iterable[str]) -> list[str]:
    """Returns the source of the files, and of the main script or the notebook's cells."""
    main = sys.modules["__main__"]
    cells = getattr(main, "_ih", [])  # IPython's history
    return [*cells, *("".join(linecache.getlines(f)) for f in {*files, getattr(main, "__file__", "")})]
