"""What is known about the correctness of results."""

from __future__ import annotations

import threading
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

STATES = ("local", "certified", "spot_checked", "pending", "not_certified", "refuted")  # the strongest first


@dataclass(frozen=True)
class Statement:
    """What is known about some results, and about everything that they were computed from."""

    __module__ = "sheaf"

    state: str = "pending"
    """One of "certified", "spot_checked", "not_certified", "pending", "refuted" and "local"."""
    units: int = 0
    unit: str = "task"
    """What the figures count: "task", "call", "request", or "result" for a mixture."""
    sample: int = 0
    """How many units were drawn at random, recomputed, and match."""
    wrong_at_most: int = 0
    """How many units can be wrong, at 95 % confidence."""
    text: str = field(default="not checked yet", repr=False)

    @property
    def certified(self) -> bool:
        """True if a sample shows that at most 15 % of the results can be wrong."""
        return self.state == "certified"

    @property
    def checked(self) -> bool:
        """True if a sample has matched, however little it shows."""
        return self.state in ("certified", "spot_checked")

    def __str__(self) -> str:
        return self.text


_weakest: Statement | None = None
_lock = threading.Lock()


def from_json(given: Mapping[str, Any]) -> Statement:
    known = {name: value for name, value in given.items() if name in Statement.__annotations__}
    return Statement(**{"units": given["tasks"], **known})


def weakest_statement() -> Statement | None:
    """Returns the weakest statement of this process's jobs so far, including those of futures and other libraries."""
    return _weakest


def record(statement: Statement) -> bool:
    """Takes note of a statement, and reports whether it is weaker than all earlier ones."""
    global _weakest
    with _lock:
        if _weakest and _doubt(statement) <= _doubt(_weakest):
            return False
        _weakest = statement
        return True


def _doubt(statement: Statement) -> tuple[int, float]:
    return STATES.index(statement.state), statement.wrong_at_most / max(1, statement.units)
