"""Gives a worker its own variables and random numbers, as a forked process has.

The contents of objects are exchanged in place whenever the worker starts or stops running. Unlike copying the objects,
this preserves their identity and all references between them.
"""

import operator
import sys
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Any

from _loop_copy import checksum
from _loop_places import MAX_WEIGHT, Place, of_code, of_data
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
        self.large: dict[tuple[int, str], Any] = {}  # by ID and name
        self.containers: dict[tuple[int, str], tuple[str, list[Any]]] = {}  # their names and original items
        self.runs = 0

    def include(self, values: Iterable[Any]) -> None:
        """Takes a snapshot of everything that the values can reach and that the worker does not have yet."""
        pending = [("", "an argument", value) for value in values if id(value) not in self.code]
        for module, name, value in pending:
            places, found = of_data(value)
            if places is None:
                self.large[id(value), name] = value
            for place in places or ():
                added = self._add(module, place) and place.key not in self.sent_again
                if added and not place.key[1] and type(self.saved[place.key]) is list:
                    self.containers[place.key] = name, self.saved[place.key]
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

    def _share_grown(self) -> None:
        """Stops exchanging the containers that the worker has made large, unless the parent has changed them too."""
        for key, (name, original) in list(self.containers.items()):
            if len(self.saved[key]) > len(original) + MAX_WEIGHT:
                del self.containers[key]
                present = self.places[key].read()
                if len(present) == len(original) and all(map(operator.is_, present, original)):
                    self.places.pop(key).write(self.saved.pop(key))
                    _warn_of_sharing(name)

    @contextmanager
    def entered(self) -> Iterator[None]:
        self.runs += 1
        if self.runs.bit_count() == 1:
            self._share_grown()
        self._exchange(self.sent_again)
        # Checksums are slow, so large values are checked only in runs 1, 2, 4, 8 and so on.
        before = {key: checksum(value) for key, value in self.large.items() if self.runs.bit_count() == 1}
        try:
            yield
        finally:
            changed = [key for key in before if checksum(self.large[key]) != before[key]]
            self._exchange(())
            for number, name in changed:
                del self.large[number, name]
                _warn_of_sharing(name)


def _warn_of_sharing(name: str) -> None:
    print(
        f"Warning: a worker changed {name}, which is too large to keep separate, so the rest of the task "
        "sees the change. If that matters, have the worker change a copy.",
        file=sys.stderr,
    )
