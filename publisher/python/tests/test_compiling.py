"""Progress says what a job is waiting for."""

from sheaf import _progress


def test_progress_repeats_the_latest_note_until_the_first_result(capsys, monkeypatch):
    monkeypatch.setattr(_progress, "LOG_EVERY", 0)
    progress = _progress.Progress()
    progress.note("sheaf: compiling Python (first time only)\n")
    for done in (0, 1):
        progress.show(f"f: {done} of 2 tasks", done, 2)
        assert ("tasks, compiling Python, " in capsys.readouterr().err) == (done == 0)
