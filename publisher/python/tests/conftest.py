"""Scrambles the messages of the sheaf program, so that the package cannot come to depend on their wording."""

import codecs
import json
import types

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
    monkeypatch.setattr(sheaf._program, "json", types.SimpleNamespace(loads=lambda line: scrambled(json.loads(line))))
