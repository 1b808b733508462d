"""Calls that other libraries hand over. This module runs on both sides."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any


class Step:
    """A call whose arguments may be other steps. Each step runs once, however many others use it."""

    def __init__(self, function: Callable[..., Any], args: Iterable[Any], kwargs: Mapping[str, Any]) -> None:
        self.function, self.args, self.kwargs = function, tuple(args), dict(kwargs)

    @property
    def __name__(self) -> str:
        return getattr(getattr(self.function, "func", self.function), "__name__", "call")  # it may be a partial

    def __call__(self, done: dict[Step, Any]) -> Any:
        if self not in done:
            args = [arg(done) if type(arg) is Step else arg for arg in self.args]
            kwargs = {name: arg(done) if type(arg) is Step else arg for name, arg in self.kwargs.items()}
            done[self] = self.function(*args, **kwargs)
        return done[self]


def dictionary(*keys_and_values: Any) -> dict[Any, Any]:
    return dict(zip(keys_and_values[::2], keys_and_values[1::2]))


class Runner:
    """The function of a job of steps. It holds what they have in common, so that this is sent only once."""

    def __init__(self, name: str, common: list[Any], marker: type | None) -> None:
        self.__name__, self.common, self.marker = name, common, marker

    def __call__(self, call: Step) -> Any:
        result = call({})
        if self.marker is None:
            return result
        # Dask's bags pass iterators and a marker class between tasks, and neither can be a result.
        if result is self.marker:
            return {}
        return {"items": list(result)} if isinstance(result, Iterator) else {"result": result}

    def restore(self, sent: Any) -> Any:
        """Returns a step's result, given what its task returned."""
        if self.marker is None:
            return sent
        return iter(sent["items"]) if "items" in sent else sent.get("result", self.marker)
