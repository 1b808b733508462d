"""Shows how far a job is: a bar in a notebook or on a terminal, and elsewhere a line now and then."""

from __future__ import annotations

import html
import re
import shutil
import sys
import time
from importlib import import_module
from typing import Any

DRAW_EVERY = 0.25  # seconds
LOG_EVERY = 30


def in_notebook() -> bool:
    return "IPython" in sys.modules and hasattr(sys.modules["IPython"].get_ipython(), "kernel")


def _overwrite(line: str, end: str = "") -> None:
    """Replaces the terminal's current line. It pads with spaces, since the Windows console would show an escape."""
    width = shutil.get_terminal_size().columns - 1
    print("\r" + line[:width].ljust(width), end=end, file=sys.stderr, flush=True)


class Progress:
    def __init__(self) -> None:
        self._began = self._drawn = time.monotonic()
        self._notebook = in_notebook()
        self._terminal = not self._notebook and sys.stderr.isatty()
        self._display: Any = None
        self._on_screen = False
        self._note = ""

    def note(self, line: str) -> None:
        """Makes room for a note of the command. Until the first result, its start says what the job is waiting for."""
        self.clear()
        self._note = re.split(r"[;(\n]", line.removeprefix("sheaf: "))[0].strip()

    def show(self, text: str, done: int, total: int) -> None:
        now = time.monotonic()
        if now - self._drawn >= (DRAW_EVERY if self._notebook or self._terminal else LOG_EVERY):
            self._drawn = now
            self._draw(f"{text}, {self._note}" if self._note and not done else text, done, total)

    def clear(self) -> None:
        """Frees the terminal's line, for what the caller prints."""
        if self._on_screen:
            self._on_screen = False
            _overwrite("", end="\r")

    def end(self, text: str, done: int, total: int) -> None:
        if self._drawn > self._began:
            self._draw(text, done, total)
            if self._terminal:
                print(file=sys.stderr)
            self._drawn, self._on_screen = self._began, False

    def _draw(self, text: str, done: int, total: int) -> None:
        minutes, seconds = divmod(int(time.monotonic() - self._began), 60)
        text += f", {minutes} min {seconds} s" if minutes else f", {seconds} s"
        if self._notebook:
            bar = f'<label><progress value="{done}" max="{max(total, 1)}"></progress> {html.escape(text)}</label>'
            shown = {"text/html": bar, "text/plain": text}
            if self._display is None:
                self._display = import_module("IPython.display").display(shown, raw=True, display_id=True)
            else:
                self._display.update(shown, raw=True)
        elif self._terminal:
            _overwrite(f"[{'#' * (20 * done // max(total, 1)):.<20}] {text}")
            self._on_screen = True
        else:
            print("sheaf:", text, file=sys.stderr, flush=True)
