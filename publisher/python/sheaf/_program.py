"""Drives the `sheaf` program, which does all that concerns keys, the network and the sandbox."""

from __future__ import annotations

import collections
import contextlib
import functools
import json
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import weakref
from collections.abc import Callable, Generator
from importlib import metadata
from typing import Any

from . import _statement
from ._errors import Error, Unchecked
from ._installed import imported, search_path

# The table of a function's parameters. Notes about it guess at typing mistakes, but nobody typed it.
OWN_TABLE = "sheaf-calls.csv"

# On Ubuntu, only the programs that this profile names may run environments. See deploy/sheaf.apparmor.
APPARMOR_PROFILE = "/etc/apparmor.d/sheaf"
SYSTEM_PROGRAMS = ("/usr/bin/sheaf", "/usr/local/bin/sheaf")

# How the notes begin that give a statement. They wait until its figures have come.
STATEMENT_NOTES = ("sheaf: Sample on this machine:", "sheaf: The results are")
SAMPLE_OFF = "--sample=off"

_said_once: set[str] = set()


def say_once(note: str) -> None:
    """Prints a note that holds for many jobs, and keeps their commands from repeating it."""
    line = f"sheaf: {note}\n"
    if line not in _said_once:
        _said_once.add(line)
        sys.stderr.write(line)


@functools.cache
def _installed() -> str | None:
    """The program that came with this package. A notebook's kernel often does not have it on its PATH."""
    with contextlib.suppress(metadata.PackageNotFoundError):
        for file in metadata.files("sheafgrid") or []:
            if file.name in ("sheaf", "sheaf.exe") and os.path.isfile(file.locate()):
                return os.path.normpath(file.locate())
    return None


@functools.cache
def _system_copy(program: str) -> str | None:
    """Returns a copy of the same version that AppArmor allows to run environments."""
    copies = [copy for copy in SYSTEM_PROGRAMS if copy != program and os.path.isfile(copy)]
    version = os.path.exists(APPARMOR_PROFILE) and copies and _version(program)
    return next((copy for copy in copies if version and _version(copy) == version), None)


def _version(program: str) -> bytes:
    try:
        return subprocess.run([program, "--json", "version"], capture_output=True, check=True, timeout=30).stdout
    except (OSError, subprocess.SubprocessError):
        return b""


def _launch() -> tuple[str, dict[str, str]]:
    """Returns the program to start, and its environment variables."""
    variables = {"SHEAF_HOST_PYTHON": sys.executable, **os.environ}
    if os.environ.get("SHEAF_PROGRAM"):
        return os.environ["SHEAF_PROGRAM"], variables
    program = _installed() or shutil.which("sheaf") or "sheaf"
    copy = _system_copy(program)
    if copy:  # it looks for the large runtimes beside the first sheaf on PATH
        variables["PATH"] = os.pathsep.join([os.path.dirname(program), *os.get_exec_path()])
    return copy or program, variables


def _save_imports() -> str:
    """Writes the file for locate.py. Its text may be too long for an environment variable."""
    text = json.dumps([sys.executable, search_path(), imported()])
    with tempfile.NamedTemporaryFile("w", prefix="sheaf-", suffix=".json", delete=False) as file:
        file.write(text)
    return file.name


def _remove(file: str) -> None:
    with contextlib.suppress(OSError):
        os.remove(file)


def _stop(process: subprocess.Popen[str]) -> None:
    process.terminate()
    try:
        process.wait(10)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()


class Command:
    """A running command. Iterating gives the JSON that it prints, and raises what it refuses."""

    def __init__(self, *args: str, before_note: Callable[[str], None] | None = None, fed: bool = False) -> None:
        self.statement = _statement.Statement()  # the latest that it has printed
        self._statement_note = ""
        self._before_note, self._fed = before_note, fed
        if args[1] in ("show", "cancel"):  # they take every other flag of a connection
            args = tuple(arg for arg in args if not arg.startswith("--sample="))
        program, variables = _launch()
        variables["SHEAF_HOST_IMPORTS"] = _save_imports()
        weakref.finalize(self, _remove, variables["SHEAF_HOST_IMPORTS"])
        try:
            self._process = subprocess.Popen(
                [program, "--json", *args],
                stdin=subprocess.PIPE if fed else subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                encoding="utf-8",
                errors="replace",
                env=variables,
                start_new_session=True,  # Ctrl-C ends the waiting, not the work
                creationflags=getattr(subprocess, "CREATE_NO_WINDOW", 0),  # the same on Windows
            )
        except OSError as error:
            advice = "install this package with pip, which includes the executable, or set SHEAF_PROGRAM to its path"
            raise Error(f"{program} cannot be started ({error.strerror}); {advice}") from None
        self.stop = weakref.finalize(self, _stop, self._process)  # also when Python ends
        self._said: collections.deque[str] = collections.deque(maxlen=5)
        self._relay = threading.Thread(target=self._pass_on, daemon=True)
        self._relay.start()

    def send(self, value: Any) -> None:
        """Writes a line of JSON to a command that is fed. If the command has ended, iterating raises the reason."""
        assert self._process.stdin
        line = memoryview(json.dumps(value).encode() + b"\n")
        with contextlib.suppress(OSError):
            while line:  # without a buffer, which would fail again when it is closed
                line = line[os.write(self._process.stdin.fileno(), line) :]

    def _pass_on(self) -> None:
        for line in self._process.stderr or ():
            self._said.append(line)
            if line.startswith(STATEMENT_NOTES):
                self._statement_note = line
            elif self.stop.alive and OWN_TABLE not in line and line not in _said_once:
                self._say(line)

    def _say(self, line: str) -> None:
        """Notes go through sys.stderr, which is what a notebook shows."""
        with contextlib.suppress(OSError, ValueError):  # closed
            if self._before_note:
                self._before_note(line)
            sys.stderr.write(line)

    def announce(self, always: bool) -> None:
        """Prints the statement, always or if it is the weakest so far. The command's own note may say more."""
        if self.statement.state == "pending":
            return
        weakest = _statement.record(self.statement)
        if (weakest or always) and self.statement.state != "local":
            note = self._statement_note if self.statement.checked else ""
            self._say(note or f"sheaf: The results are {self.statement}.\n")

    def _error(self, report: dict[str, Any]) -> Error:
        code, remedy = report.get("code"), 'use sheaf.connect(sample="off")'
        if code == "unchecked" and not self._fed:
            remedy += ", or catch sheaf.Unchecked and read its results"
        text = report["error"].replace("add --sample off", remedy)
        if code == "unchecked":
            error = Unchecked(text)
            error.statement = self.statement
            return error
        if code == "job_file" and not self._fed:  # the user never sees that file, unless it is a stream's
            lines = [mistake["text"] for mistake in report.get("mistakes", ())] or [text]
            text = "\n".join([*lines, "In Python, set the keys of a job file with cluster.options(KEY=VALUE)."])
        return Error(text, code=code)

    def __iter__(self) -> Generator[Any, None, None]:
        with self._process as process:
            try:
                for line in process.stdout or ():
                    answer = json.loads(line)
                    report = answer if isinstance(answer, dict) else {}
                    if "statement" in report:
                        self.statement = _statement.from_json(report["statement"])
                    if report.get("ok") is False and "error" in report:
                        raise self._error(report)
                    yield answer
                process.wait()
                self._relay.join()  # stopping would drop the last notes
            finally:
                self.stop()
                self._relay.join()
        if process.returncode != 0:
            raise Error(f"sheaf exited with code {process.returncode}\n{''.join(self._said)}".rstrip())


def call(*args: str) -> Any:
    """Runs a command to its end, and returns the last value that it printed."""
    return [{}, *Command(*args)][-1]
