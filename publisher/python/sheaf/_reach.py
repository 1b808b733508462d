"""Decides when to tell the user how many machines may run a job."""

from __future__ import annotations

import threading
from collections.abc import Mapping, Sequence
from typing import Any

# The options that determine which machines may run a job, and how many it needs.
_DECISIVE = ("project", "requirements", "stack", "native", "image", "limits", "regions", "check", "compare")

_reported: set[str] = set()
_lock = threading.Lock()


def reach_flag(server: Sequence[str], options: Mapping[str, Any]) -> str:
    """Returns the flag for `job submit`. Only the first job of each kind asks, since a loop may submit thousands."""
    if not options.get("progress", True):
        return "--no-reach"
    kind = repr([*server, *map(options.get, _DECISIVE)])
    with _lock:
        known = kind in _reported
        _reported.add(kind)
    return "--no-reach" if known else "--reach"
