"""Gives a worker its own variables and random numbers, as a forked process has.

The contents of objects are exchanged in place whenever the worker starts or stops running. Unlike copying the objects,
this preserves their identity and all references between them.
"""

import random
import sys
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from types import SimpleNamespace
from typing import Any

from _loop_copy import checksum, copy
from _loop_places import Place, of_code, of_data


def _numpy_state() -> Any:
    """Returns numpy's global bit generator and its cached normal variate, or None if numpy.random is not loaded."""
    if "numpy.random" not in sys.modules:
        return None
    with _without_bits() as generator:
        cached = generator.get_state(legacy=False)
    return generator._bit_generator, cached


@contextmanager
def _without_bits() -> Iterator[Any]:
    """Yields numpy's global generator with its bits hidden, because copying them costs a million instructions."""
    generator = sys.modules["numpy.random"].mtrand._rand
    bits = generator._bit_generator
    generator._bit_generator = SimpleNamespace(state={"bit_generator": "MT19937", "state": None})
    yield generator
    generator._bit_generator = bits


def _exchange_random_states(of_python: Any, of_numpy: Any) -> tuple[Any, Any]:
    """Sets the global generators, reseeding those without a state, and returns their previous states."""
    previous = random.getstate(), _numpy_state()
    if of_python:
        random.setstate(of_python)
    else:
        random.seed()
    generators = sys.modules.get("numpy.random")
    if generators:
        generators.set_bit_generator(of_numpy[0] if of_numpy else generators.MT19937())
    if of_numpy:
        with _without_bits() as generator:
            generator.set_state(of_numpy[1])
    return previous


class Memory:
    """One worker's memory. The method is a start method of multiprocessing, or joblib's "loky"."""

    def __init__(self, method: str) -> None:
        self.method = method
        self.random = None, copy(_numpy_state()) if method == "fork" else None
        script = vars(sys.modules["__main__"]) if method == "fork" else {}
        self.at_fork = {(id(script), name): value for name, value in script.items()}
        self.places: dict[tuple[int, str], Place] = {}
        self.saved: dict[tuple[int, str], Any] = {}
        self.sent_again: set[tuple[int, str]] = set()  # loky sends the script's variables again with each call
        self.code: dict[int, Any] = {}
        self.large: dict[tuple[int, str], Any] = {}  # by ID and name
        self.runs = 0

    def include(self, values: Iterable[Any]) -> None:
        """Takes a snapshot of everything that the values can reach and that the worker does not have yet."""
        pending = [("", "an argument", value) for value in values if id(value) not in self.code]
        for module, name, value in pending:
            places, found = of_data(value)
            if places is None:
                self.large[id(value), name] = value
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
        self.random = _exchange_random_states(*self.random)

    @contextmanager
    def entered(self) -> Iterator[None]:
        self.runs += 1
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
                print(
                    f"Warning: a worker changed {name}, which is too large to keep separate, so the rest of the task "
                    "sees the change. If that matters, have the worker change a copy.",
                    file=sys.stderr,
                )
