"""Finds out why a chain has stopped, and reads what the reductions of its rounds left."""

from __future__ import annotations

import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from . import _values
from ._errors import Stopped
from ._program import SAMPLE_OFF, call
from ._row import Row, printable

# These replace the remedies that the sheaf program gives in terms of job files.
REMEDIES = {
    "never_enough": "Have combine call sheaf.enough() when it is done, or allow more rounds, and run it again.",
    "source_failed": "Fix the cause, or use cluster.options(partial=True) to continue without the failed tasks.",
}


def reduced(job: str, server: Sequence[str], file: str) -> str:
    """A file of a job's reduction; "" if there is none. On this machine, the job is its folder."""
    with tempfile.TemporaryDirectory() as folder:
        if server:
            call("job", "fetch", job, "--only-reduced", "--out", folder, *server)
        path = Path(folder if server else job, "reduced", file)
        return path.read_text(encoding="utf-8", errors="replace") if path.is_file() else ""


def explained(id: str, server: Sequence[str], told: Mapping[str, Any]) -> Stopped:
    """Returns the exception for a chain that has stopped, with the traceback of a failed task if there is one."""
    view = call("job", "show", id, *server) if server else told
    if "waits_for" not in view:
        return Stopped(f"The rounds in {id} have stopped. Run them again to see why; finished rounds are reused.")
    stop = view.get("chain", view).get("stop", {})
    cause = stop.get("cause")
    text = printable(f"{view['waits_for']} {REMEDIES.get(cause) or view.get('helps', '')}")
    if cause in ("round_failed", "source_failed", None):
        if not server:
            jobs = sorted(map(str, Path(id).glob("steps/*/[0-9]*")))
        else:
            jobs = [stop["job"]] if "job" in stop else []
        if jobs:
            text = f"{text}\n\n{_failure(jobs[-1], server and [*server, SAMPLE_OFF])}".rstrip()
    error = Stopped(text)
    error.cause = cause
    return error


def _failure(job: str, server: Sequence[str]) -> str:
    for line in call("job", "table", job, *server)["rows"]:
        if line["state"] == "failed":
            parameters = {name: _values.parse(text) for name, text in line.get("parameters", {}).items()}
            return str(Row(line, parameters, {}).exception())
    remarks = printable(reduced(job, server, "stderr"))
    return remarks and f"combine failed:\n\n{remarks}"
