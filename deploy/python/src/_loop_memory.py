"""Gives a worker its own variables and random numbers, as a forked process has.

The contents of objects are exchanged in place whenever the worker starts or stops running. Unlike copying the objects,
this preserves their identity and all references between them.
"""

import sys
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Any

from _loop_copy import checksum
from _loop_places import Place, of_code, of_data
from _loop_random import exchange_states, worker_states


class Memory:
    """One worker's memory. The method is a start method of multiprocessing, or joblib's "loky"."""

    def __init__(self, method: str) -> None:
        self.method = method
        self.random = worker_states(forked=method == "fork")
        script = vars(sys.modules["__main__"]) if method == "fork" else {}
        self.at_fork = {(id(script), name): value for name, value in script.items()}
        self.places: dict[tuple[int, str], Place] = {}
        self.saved: dict[tuple[int, str], Any] = {}
        self.sent_again: set[tuple[int, str]] = set()  # loky sends the script's variables again with each call
        self.code: dict[int, Any] = {}
        self.large: dict[tuple[int, str], tuple[Any, int | None]] = {}  # shared values and their checksums, by ID and name
        self.runs = self.checked_runs = 0

    def include(self, values: Iterable[Any]) -> None:
        """Takes a snapshot of everything that the values can reach and that the worker does not have yet."""
        pending = [("", "an argument", value) for value in values if id(value) not in self.code]
        for module, name, value in pending:
            places, found = of_data(value)
            if places is None and (id(value), name) not in self.large:
                self.large[id(value), name] = value, checksum(value)
            for place in places or ():
                self._add(module, place)
            for code in found:
                if id(code) not in self.code:
                    self.code[id(code)] = code
                    for home, variable, place in of_code(code):
                        if self._add(home, place):
                            pending.append((home, variable, self.saved[place.key]))

    def _add(self, module: str, place: Place) -> bool:
        if place.key in self.places:
            return False
        self.places[place.key] = place
        self.saved[place.key] = self.at_fork.get(place.key, place.read())
        if self.method == "loky" and module == "__main__":
            self.sent_again.add(place.key)
        return True

    def _exchange(self, skipped: Iterable[tuple[int, str]]) -> None:
        contents, self.saved = self.saved, {key: place.read() for key, place in self.places.items()}
        for key in skipped:
            del contents[key]
        for key, value in contents.items():
            self.places[key].write(value)
        self.random = exchange_states(*self.random)

    @contextmanager
    def entered(self) -> Iterator[None]:
        self.runs += 1
        self._exchange(self.sent_again)
        try:
            yield
        finally:
            self._exchange(())

    def changed(self) -> str:
        """Returns the name of a large value that has changed since the worker got it, if there is one."""
        unchecked, self.checked_runs = self.runs > self.checked_runs, self.runs
        changed = (name for (_, name), (value, before) in self.large.items() if checksum(value) != before)
        return next(changed, "") if unchecked else ""
