"""Fixtures. One scrambles the sheaf program's messages, so that the package cannot come to depend on their wording."""

import codecs
import importlib
import json
import sys
import textwrap
import types

import native
import pytest

import sheaf._program

USERS_DATA = {"columns", "name", "parameters", "printed", "stderr", "stdout", "values"}


def scrambled(value):
    """Applies ROT13 to every string of several words that is not the user's own data."""
    if isinstance(value, dict):
        return {key: item if key in USERS_DATA else scrambled(item) for key, item in value.items()}
    if isinstance(value, list):
        return [scrambled(item) for item in value]
    return codecs.encode(value, "rot13") if isinstance(value, str) and " " in value else value


@pytest.fixture(autouse=True)
def scramble_messages(monkeypatch):
    scrambling = types.SimpleNamespace(loads=lambda line: scrambled(json.loads(line)), dumps=json.dumps)
    monkeypatch.setattr(sheaf._program, "json", scrambling)


@pytest.fixture(autouse=True)
def forget_statements(monkeypatch):
    monkeypatch.setattr(sheaf._statement, "_weakest", None)


@pytest.fixture(scope="session")
def native_command():
    with native.command() as command:
        yield command


@pytest.fixture
def native_cluster(native_command, monkeypatch):
    """A local cluster whose tasks run outside the sandbox."""
    monkeypatch.setattr(sheaf._followed, "Command", native_command)
    return sheaf.local(progress=False)


class Project:
    """A directory of the user's own modules."""

    def __init__(self, folder):
        self.folder, self.packages = folder, set()

    def write(self, name, text):
        file = self.folder / (name.replace(".", "/") + ".py")
        file.parent.mkdir(exist_ok=True)
        file.write_text(textwrap.dedent(text))
        self.packages.add(name.partition(".")[0])
        importlib.invalidate_caches()

    def load(self, name, text):
        self.write(name, text)
        return importlib.import_module(name)

    def unload(self):
        for name in [name for name in sys.modules if name.partition(".")[0] in self.packages]:
            del sys.modules[name]


@pytest.fixture
def project(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)  # Python would miss an edit within the same second
    project = Project(tmp_path)
    yield project
    project.unload()
