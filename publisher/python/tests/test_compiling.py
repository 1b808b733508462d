"""Progress says when a job is waiting for Python to be compiled."""

import pytest

from sheaf import _progress


@pytest.mark.parametrize(
    ("start", "end"),
    [
        ("compiling Python for this machine (first time only)", "compiling has ended"),
        ("compiling python on volunteers' machines (first time only)", "no longer waiting for volunteers to compile"),
    ],
)
def test_progress_names_compiling_while_it_lasts(start, end, capsys, monkeypatch):
    monkeypatch.setattr(_progress, "LOG_EVERY", 0)
    progress = _progress.Progress()
    package = "compiling sympy for the sandbox (first time only)"
    for note, compiling in [(package, False), (start, True), (package, True), (end, False)]:
        progress.note(f"sheaf: {note}\n")
        progress.show("f: 0 of 2 tasks", 0, 2)
        assert ("tasks, compiling" in capsys.readouterr().err) == compiling
