"""Gives a worker its own variables and random numbers, as a forked process has.

The contents of objects are exchanged in place whenever the worker starts or stops running. Unlike copying the objects,
this preserves their identity and all references between them.
"""

import sys
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Any, NamedTuple

from _loop_copy import checksum
from _loop_places import Place, of_code, of_data, of_process
from _loop_random import exchange_states, worker_states

Key = tuple[int, str]

NO_CHECKSUM = -1  # differs from that of any value


class Large(NamedTuple):
    """A value that a worker shares with its parent."""

    name: str
    value: Any
    checksum: int | None


class Snapshot:
    """The contents of all that some values can reach. A large value has only a checksum."""

    def __init__(self, earlier: "Snapshot | None" = None) -> None:
        self.earlier = earlier  # its contents take precedence over the present ones
        self.places: dict[Key, Place] = {}
        self.saved: dict[Key, Any] = {}
        self.in_script: set[Key] = set()
        self.code: dict[int, Any] = {}
        self.large: dict[int, Large] = {}  # by the value's ID
        self.small: dict[int, Any] = {}

    def include(self, values: Iterable[Any]) -> None:
        """Adds everything that the values can reach and that the snapshot does not have yet."""
        pending = [("", "an argument", value) for value in values if id(value) not in self.code]
        for module, name, value in pending:
            places, found = of_data(value, self._read)
            if self.earlier and id(value) in self.earlier.large:
                self.large.setdefault(id(value), self.earlier.large[id(value)]._replace(name=name))
            elif places is None and id(value) not in self.large:
                has_grown = bool(self.earlier and id(value) in self.earlier.small)
                self.large[id(value)] = Large(name, value, NO_CHECKSUM if has_grown else checksum(value))
            elif places:
                self.small[id(value)] = value
            for place in places or ():
                self._add(module, place)
            for code in found:
                if id(code) not in self.code:
                    self.code[id(code)] = code
                    for home, variable, place in of_code(code):
                        if self._add(home, place):
                            pending.append((home, variable, self.saved[place.key]))

    def _read(self, place: Place) -> Any:
        source = self.earlier.saved if self.earlier else {}
        return source[place.key] if place.key in source else place.read()

    def _add(self, module: str, place: Place) -> bool:
        if place.key in self.places:
            return False
        self.places[place.key] = place
        self.saved[place.key] = self._read(place)
        if module == "__main__":
            self.in_script.add(place.key)
        return True


class Memory(Snapshot):
    """One worker's memory. The method is a start method of multiprocessing, or joblib's "loky"."""

    def __init__(self, method: str, earlier: Snapshot | None = None) -> None:
        super().__init__(earlier)
        self.method = method
        self.random = worker_states(forked=method == "fork")
        self.runs = 0
        for place in of_process():
            self._add("", place)

    def _exchange(self, skipped: Iterable[Key]) -> None:
        contents, self.saved = self.saved, {key: place.read() for key, place in self.places.items()}
        for key in skipped:
            del contents[key]
        for key, value in contents.items():
            self.places[key].write(value)
        self.random = exchange_states(*self.random)

    @contextmanager
    def entered(self) -> Iterator[None]:
        self.runs += 1
        self._exchange(self.in_script if self.method == "loky" else ())  # loky sends those again with each call
        try:
            yield
        finally:
            self._exchange(())


def of_script() -> Snapshot:
    """Returns what a forked worker inherits. The script may change it before the first call that reaches it."""
    snapshot = Snapshot()
    snapshot.include([sys.modules["__main__"]])
    return snapshot
