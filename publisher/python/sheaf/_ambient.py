"""Gives each call its own random numbers, date and process ID. This module runs in the sandbox.

They derive from the job's seed and the call's row, so they do not depend on which calls share a task. A library may be
imported by one call and then be kept for the next, so imports draw from a separate stream, and the unseeded generators
that they create are seeded anew for each call.
"""

from __future__ import annotations

import gc
import sys
from collections.abc import Callable, Collection
from importlib import import_module
from typing import Any

from . import _rebuild

_rewind = import_module("_rewind")
_sha512 = import_module("_sha512").sha512  # hashlib is slow to import


class Ambient:
    def __init__(self, seed: str, libraries: Collection[str]) -> None:
        self.imported: list[str] = []  # the libraries that the call has loaded
        self._seed, self._call = seed, ""
        self._libraries = {"numpy", *libraries}
        self._generators: dict[str, Any] = {}  # by a label that says where they were created
        self._importing: list[dict[int, Any]] = []  # for each running import: its generators, and its entropy
        self._enter("")
        bootstrap: Any = sys.modules["_frozen_importlib"]
        self._find_and_load: Callable[[str, Any], Any] = bootstrap._find_and_load
        bootstrap._find_and_load = self._import

    def begin(self, call: str) -> None:
        self._call = call
        for label, generator in (*self._generators.items(), *enumerate(_rebuild.generators)):
            self._reseed(str(label), generator)
        self._enter(call)

    def _digest(self, label: str) -> bytes:
        digest: bytes = _sha512(f"{self._seed}\n{label}".encode()).digest()
        return digest

    def _enter(self, label: str) -> Any:
        return _rewind.ambient(self._digest(label)[:40] + bytes(8))

    def _reseed(self, label: str, generator: Any) -> None:
        key = self._digest(f"{self._call}\n{label}")[:16]
        if isinstance(generator, sys.modules["random"].Random):
            generator.seed(int.from_bytes(key, "big"))
        elif hasattr(generator, "seed"):  # numpy's RandomState
            generator.seed(sys.modules["numpy"].frombuffer(key, "uint32"))
        else:
            generator.__init__(int.from_bytes(key, "big"))

    def _import(self, name: str, importer: Any) -> Any:
        top, by_call = name.partition(".")[0], self._call and not self._importing
        if name in sys.modules or (by_call and top not in self._libraries and top not in sys.stdlib_module_names):
            return self._find_and_load(name, importer)  # the user's own module is a part of the call
        self._importing.append({})
        before = self._enter(f"import {name}")
        try:
            module = self._find_and_load(name, importer)
        finally:
            _rewind.ambient(before)
            noted = self._importing.pop()
        if name == "random":
            self._watch(module)
        hidden = {"random": "_inst", "numpy.random.mtrand": "_rand"}.get(name)
        for number, generator in enumerate([getattr(module, hidden)] if hidden else _unseeded(noted)):
            self._generators[f"{name} {number}"] = generator
            self._reseed(f"{name} {number}", generator)
        if by_call:
            self.imported.append(name)
        return module

    def _watch(self, random: Any) -> None:
        """Notes the generators that imports create without a seed. numpy takes its entropy from `random`, too."""
        real_seed, real_urandom = random.Random.seed, random._urandom

        def seed(generator: Any, a: Any = None, version: int = 2) -> None:
            real_seed(generator, a, version)
            for noted in self._importing[-1:]:
                noted.pop(id(generator), None)
                if a is None:
                    noted[id(generator)] = generator

        def urandom(size: int) -> Any:
            entropy = real_urandom(size)
            for noted in self._importing[-1:]:
                noted[int.from_bytes(entropy, "big")] = None
            return entropy

        random.Random.seed, random._urandom = seed, urandom


def _unseeded(noted: dict[int, Any]) -> list[Any]:
    """Returns the noted generators, and those of numpy's that were made from the noted entropy."""
    found = [generator for generator in noted.values() if generator]
    numpy = sys.modules.get("numpy.random.bit_generator")
    if numpy and len(found) < len(noted):
        every = [thing for thing in gc.get_objects() if issubclass(type(thing), numpy.BitGenerator)]
        made = [bits for bits in every if type(n := getattr(bits._seed_seq, "entropy", None)) is int and n in noted]
        found += sorted(made, key=lambda bits: (bits._seed_seq.entropy, bits._seed_seq.spawn_key))
    return found
