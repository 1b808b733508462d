"""Lists what a pickle contains, and notes what its sender should know before it leaves."""

from __future__ import annotations

import os
import reprlib
from types import ModuleType
from typing import Any

from . import _randomness, _secrets
from ._reads import Reads

RANDOM = {"random", "Random", "SystemRandom", "default_rng", "RandomState", "rvs", "urandom", "uuid4", "secrets"}

# Code that uses one of these decides for itself where its generator starts.
RESTARTS = {"seed", "manual_seed", "setstate", "set_state", "bit_generator", "deepcopy"}


class Review:
    def __init__(self, environment: _secrets.Environment) -> None:
        self._environment = environment
        self.values: dict[str, Any] = {}
        self.names: set[str] = set()  # that the code mentions
        self.files: set[str] = set()  # that the code and the values come from
        self.generators: dict[int, str] = {}  # the names of copied generators, by their state
        self.draws: set[str] = set()  # the modules whose global generator is used
        self.has_generator = False  # or a method of a global one
        self.keywords: set[str] = set()  # that the code passes
        self.budgets: list[str] = []  # the functions that run for a given time
        self.notes: list[str] = []
        self.failing_imports: list[str] = []  # notes that still lack their remedy

    def value(self, name: str, value: Any) -> None:
        """Checks a string, or the entries of a dictionary, found in the variable of that name."""
        self._environment.check(value)
        if _secrets.looks_secret(name, value):
            self._secret(name)
        for key, item in dict.items(value) if isinstance(value, dict) else ():
            if isinstance(key, str) and _secrets.NAME.search(key) and _secrets.looks_secret(key, item):
                self._secret(f"{key} in {name}")

    def source(self, name: str, text: str) -> None:
        for variable in _secrets.in_source(text):
            self._secret(f"{variable} in the source of {name}")

    def uses(self, module: str) -> None:
        """Counts numpy and pickle as mentioned, under whatever name the code reaches them."""
        self.names |= {str(module).partition(".")[0]} & {"numpy", "pickle"}

    def code(self, name: str, reads: Reads) -> None:
        self.names |= reads.names
        self.keywords |= reads.keywords
        if "is nan" in reads.names:
            self.notes.append(f"{name} compares with 'is nan', but a NaN reaches tasks as a copy; use isnan()")
        if reads.names >= {"sys", "argv"}:
            self.notes.append(f"{name} reads sys.argv, which is not sent to tasks; pass the values as parameters")
        for variable in sorted(reads.environment):
            if not variable or variable in os.environ:
                what = f"the environment variable {variable}" if variable else "os.environ"
                self.notes.append(
                    f"{name} reads {what}, but your environment is never sent to tasks; pass the value as a parameter"
                )

    def _secret(self, name: str) -> None:
        self.notes.append(
            f"{name} looks like a secret, and volunteers can read their tasks; "
            "keep it out of the function and its parameters"
        )

    def names_randomness(self) -> bool:
        """Reports whether the code seems to use random numbers, with or without a seed of its own."""
        return bool(self.has_generator or self.draws or self.names & RANDOM)

    def repeating_generator(self) -> str | None:
        """Returns the name of a variable of the code that is a copied generator. A fitted model may merely hold one."""
        if self.names & RESTARTS:
            return None
        used = (name for name in self.generators.values() if _randomness.is_generator(self.values.get(name)))
        return next(used, None)

    def warnings(self) -> list[str]:
        return self.notes + [
            f"{module}.{'manual_seed' if module == 'torch' else 'seed'}() was called outside the function, "
            "which does not seed tasks; call it inside the function, with a parameter as the seed"
            for module in sorted(self.draws)
            if "seed" not in self.names and _randomness.seeded_globally(module, self.files)
        ]


def describe(value: Any) -> str:
    if isinstance(value, ModuleType):
        return "module"
    if callable(value):
        return "class" if isinstance(value, type) else "function"
    return reprlib.repr(value)
