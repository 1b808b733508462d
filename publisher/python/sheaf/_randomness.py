"""Recognizes random generators, and whether the user seeded them."""

from __future__ import annotations

import linecache
import random
import re
import sys
from collections.abc import Iterable
from types import BuiltinFunctionType, MethodType
from typing import Any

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
    return None


def unseeded(generator: Any, name: str, files: Iterable[str]) -> bool:
    """Reports whether a generator was evidently created without a seed. Only numpy's new generators remember that."""
    if type(generator).__module__.partition(".")[0] not in ("random", "numpy"):
        return False
    text = _text(files)
    entropy = getattr(getattr(generator, "_seed_seq", None), "entropy", None)
    if isinstance(entropy, int):  # numpy draws 128 bits
        return 96 < entropy.bit_length() <= 128 and str(entropy) not in text and f"{entropy:x}" not in text.lower()
    variable = re.escape(name.rpartition(".")[2])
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
        return bool(re.search(r"(^|;)[ \t]*(random\.)?seed\((?!\)|None)", _text(files), re.MULTILINE))
    return getattr(sys.modules[module].mtrand._rand._bit_generator, "_seed_seq", True) is None


def _text(files: Iterable[str]) -> str:
    """Returns the source of the files, and of the main script or notebook."""
    main = sys.modules["__main__"]
    cells = getattr(main, "_ih", [])  # IPython's history
    return "\n".join([*cells, *("".join(linecache.getlines(f)) for f in {*files, getattr(main, "__file__", "")})])
