"""Drives the `sheaf` program, which does all that concerns keys, the network and the sandbox."""

from __future__ import annotations

import collections
import contextlib
import functools
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import threading
import weakref
from collections.abc import Callable, Generator
from importlib import metadata
from typing import Any

from ._errors import Error
from ._installed import imported, search_path

# The table of a function's parameters. Notes about it guess at typing mistakes, but nobody typed it.
OWN_TABLE = "sheaf-calls.csv"

# On Ubuntu, only the programs that this profile names may run environments. See deploy/sheaf.apparmor.
APPARMOR_PROFILE = "/etc/apparmor.d/sheaf"
SYSTEM_PROGRAMS = ("/usr/bin/sheaf", "/usr/local/bin/sheaf")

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
    runtime = os.path.join(os.path.dirname(program), "..", "share", "sheaf", "python.wasm")
    if _system_copy(program) and os.path.isfile(runtime):  # the large runtimes are beside it
        variables.setdefault("SHEAF_PYTHON", runtime)
    return _system_copy(program) or program, variables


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


def _error(report: dict[str, Any]) -> Error:
    """Converts a command's error. The job file's name and lines are left out, since the user never sees that file."""
    lines = [mistake["text"] for mistake in report.get("mistakes", ())] or [report["error"]]
    if report.get("code") == "job_file":
        lines.append("In Python, set the keys of a job file with cluster.options(KEY=VALUE).")
    return Error("\n".join(lines), code=report.get("code"))


class Command:
    """A running command. Iterating gives the JSON that it prints, and raises what it refuses."""

    def __init__(
        self, *args: str, before_note: Callable[[str], None] | None = None, follows: bool = True, fed: bool = False
    ) -> None:
        self._before_note, self._follows, self._fed = before_note, follows, fed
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
        """Notes go through sys.stderr, which is what a notebook shows."""
        for line in self._process.stderr or ():
            self._said.append(line)
            if self.stop.alive and OWN_TABLE not in line and self._is_news(line):
                with contextlib.suppress(OSError, ValueError):  # closed
                    if self._before_note:
                        self._before_note(line)
                    sys.stderr.write(line)

    def _is_news(self, line: str) -> bool:
        """Only a job's follower reports its sample. Jobs without a progress bar report each kind of outcome once."""
        if "Sample on this machine:" not in line:
            return line not in _said_once
        kind = line if self._before_note else re.sub(r"job \w+|[\d,.]+", "", line)
        if not self._follows or kind in _said_once:
            return False
        _said_once.add(kind)
        return True

    def __iter__(self) -> Generator[Any, None, None]:
        with self._process as process:
            try:
                for line in process.stdout or ():
                    answer = json.loads(line)
                    if isinstance(answer, dict) and answer.get("ok") is False and "error" in answer:
                        # Only a stream is fed, and its job file is the user's own.
                        raise Error(answer["error"], code=answer.get("code")) if self._fed else _error(answer)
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
    return [{}, *Command(*args, follows=False)][-1]
