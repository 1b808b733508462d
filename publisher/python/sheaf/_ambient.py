"""Gives each call its own random numbers, date and process ID. This module runs in the sandbox.

They derive from the job's seed and the call's row and parameters, so they do not depend on which calls share a task.
Several calls can share an import only if it uses none of them, except to create generators that each call seeds anew.
"""

from __future__ import annotations

import gc
import os
import sys
from collections.abc import Callable, Collection, Iterable
from importlib import import_module
from typing import Any

from . import _rebuild

# The generators behind these modules' functions.
HIDDEN = {"random": "_inst", "numpy.random.mtrand": "_rand", "torch": "default_generator"}

if "_rewind" in sys.builtin_module_names:  # in an environment, _native.Ambient replaces what uses these
    _rewind = import_module("_rewind")
    _sha512 = import_module("_sha512").sha512  # hashlib is slow to import
_numpy_key = bytearray()  # with which this call seeded numpy's global generator


def is_unused(bits: Any) -> bool:
    """Tells the runtime's process pools whether numpy's global generator is still as the call found it."""
    if not _numpy_key:
        return False
    fresh = sys.modules["numpy.random"].MT19937(0)
    fresh._legacy_seeding(sys.modules["numpy"].frombuffer(bytes(_numpy_key), "uint32"))
    return bool(_state(fresh) == _state(bits))


class _Import:
    """What a running import has done."""

    def __init__(self, name: str, others: Iterable[Any]) -> None:
        self.name = name
        self.others = [(made, _state(made)) for made in others]  # the generators of other modules
        self.generators: list[tuple[Any, int]] = []  # the unseeded instances of random.Random, with the seeds they got
        self.entropy: list[int] = []  # that numpy has asked for

    def unused_generators(self) -> list[Any] | None:
        """Returns the unseeded generators, or None if one has been used or the entropy went elsewhere."""
        found = [made for made, seed in self.generators if _state(made) == _state(sys.modules["random"].Random(seed))]
        numpy = sys.modules.get("numpy.random.bit_generator")
        for entropy in self.entropy if numpy else ():
            every = [thing for thing in gc.get_objects() if numpy and issubclass(type(thing), numpy.BitGenerator)]
            made = [bits for bits in every if repr(getattr(bits._seed_seq, "entropy", None)) == str(entropy)]
            found += [bits for bits in made if len(made) == 1 and _state(bits) == _state(type(bits)(entropy))]
        return found if len(found) == len(self.generators) + len(self.entropy) else None


class Ambient:
    def __init__(self, seed: str, libraries: Collection[str]) -> None:
        self.imported: list[str] = []  # the libraries that the call has loaded, and that later calls can share
        self.unshareable: list[str] = []  # the modules whose import depends on the call
        self._seed, self._libraries, self._call = seed, libraries, ""
        self._generators: dict[str, Any] = {}  # by a label that says where they were created
        self._importing: list[_Import] = []
        self._settings = settings()
        bootstrap: Any = sys.modules["_frozen_importlib"]
        self._find_and_load: Callable[[str, Any], Any] = bootstrap._find_and_load
        bootstrap._find_and_load = self._import
        self._built_in = {"numpy"}
        if "_preload" in sys.modules:  # a large runtime, which starts with these modules imported
            self._built_in.update(name.partition(".")[0] for name in os.listdir("/site"))
            for name in ("random", "numpy.random.mtrand"):
                self._generators[f"{name} 0"] = getattr(sys.modules[name], HIDDEN[name])
            self._watch(sys.modules["random"])

    def before_loading(self, call: str) -> None:
        self._call, self.imported = call, []
        for label, generator in self._generators.items():
            self._reseed(label, generator)

    def before_calling(self) -> None:
        for number, generator in enumerate(_rebuild.generators):
            self._reseed(str(number), generator)
        self._swap(self._stream(""))

    def _stream(self, label: str) -> bytes:
        """Returns a state for the runtime's random bytes, with the clock at zero."""
        return self._key(label)[:40] + bytes(8)

    def _key(self, label: str) -> bytes:
        return self._digest(f"{self._seed}\n{self._call}\n{label}".encode())

    def _digest(self, data: bytes) -> bytes:
        return bytes(_sha512(data).digest())

    def _swap(self, state: bytes) -> bytes:
        return bytes(_rewind.ambient(state))

    def _vetted(self, module: str) -> bool:
        """Reports whether calls can share a module's import even if it uses chance or the clock."""
        top = module.partition(".")[0]
        return top in self._built_in or top in sys.stdlib_module_names

    def _reseed(self, label: str, generator: Any) -> None:
        key = self._key(label)[:16]
        if isinstance(generator, sys.modules["random"].Random):
            generator.seed(int.from_bytes(key, "big"))
        elif hasattr(generator, "manual_seed"):  # PyTorch's
            generator.manual_seed(int.from_bytes(key[:8], "big"))
        elif hasattr(generator, "seed"):  # numpy's RandomState
            generator.seed(sys.modules["numpy"].frombuffer(key, "uint32"))
            if generator is sys.modules["numpy.random.mtrand"]._rand:
                _numpy_key[:] = key
        else:
            generator.__init__(int.from_bytes(key, "big"))

    def _import(self, name: str, importer: Any) -> Any:
        if name in sys.modules:
            return self._find_and_load(name, importer)
        top, vetted = name.partition(".")[0], self._vetted(name)
        keep = vetted or (top in self._libraries and self._settings == settings())
        nested, stream = len(self.imported), self._stream(f"import {name}")
        self._importing.append(_Import(name, () if vetted else self._generators.values()))
        outer = self._swap(stream)
        try:
            module = self._find_and_load(name, importer)
        except BaseException:
            del self.imported[nested:]  # its parts may not be importable by themselves
            raise
        finally:
            drew, done = self._swap(outer) != stream, self._importing.pop()
        generators = [getattr(module, HIDDEN[name])] if name in HIDDEN else done.unused_generators()
        if not vetted and (drew or generators is None or any(_state(made) != was for made, was in done.others)):
            self.unshareable.append(name)
        for number, generator in enumerate(generators or ()):
            self._generators[f"{name} {number}"] = generator
            self._reseed(f"{name} {number}", generator)
            for running in self._importing:
                running.others.append((generator, _state(generator)))
        if name == "random":
            self._watch(module)
        if keep and (vetted or not self.unshareable):
            self.imported[nested:] = [name]
        elif top in self._libraries:
            self.imported[nested:] = filter(self._vetted, self.imported[nested:])
        return module

    def _watch(self, random: Any) -> None:
        """Notes the generators that imports create without a seed. numpy takes its entropy from `random`, too."""
        real_seed, real_urandom = random.Random.seed, random._urandom

        def draw(by: _Import) -> bytes:
            return self._key(f"{by.name} draw {len(by.generators) + len(by.entropy)}")[:16]

        def seed(generator: Any, a: Any = None, version: int = 2) -> None:
            if a is None and self._importing:
                a = int.from_bytes(draw(self._importing[-1]), "big")
                self._importing[-1].generators.append((generator, a))
            real_seed(generator, a, version)

        def urandom(size: int) -> Any:
            if size != 16 or not self._importing:
                return real_urandom(size)
            entropy = draw(self._importing[-1])
            self._importing[-1].entropy.append(int.from_bytes(entropy, "big"))
            return entropy

        random.Random.seed, random._urandom = seed, urandom


def settings() -> tuple[dict[str, str], list[str]]:
    """Returns what an import may depend on."""
    return dict(os.environ), list(sys.path)


def _state(generator: Any) -> Any:
    if hasattr(generator, "getstate"):
        return generator.getstate()
    if hasattr(generator, "manual_seed"):
        return generator.get_state().tolist()
    state = getattr(generator, "_bit_generator", generator).state["state"]
    return [value if type(value) is int else value.tobytes() for value in state.values()]
