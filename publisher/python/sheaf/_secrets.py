"""Recognizes passwords, keys and copies of the environment, since volunteers can read their tasks."""

from __future__ import annotations

import functools
import os
import re
from typing import Any

from ._errors import CannotTravel

WORD = r"(?:passw(?:or)?d|passphrase|_pass|_pwd|secret|token|credentials?|authorization|(?:api|access|private|secret)[_-]?key)"
NAME = re.compile(WORD + "$", re.IGNORECASE)
ASSIGNMENT = re.compile(rf"""\b(\w{{0,40}}{WORD})["']?(?:: *str)? *[=:] *b?["']([^"'\n]+)["']""", re.IGNORECASE)
FORMAT = re.compile(
    r"-----BEGIN [A-Z ]{0,20}PRIVATE KEY|://[^\s/:@]{1,64}:[^\s/@{]{1,128}@|\bAKIA[A-Z0-9]{16}\b|\beyJ[\w-]{10,200}\.eyJ"
    r"|\b(?:gh[pousr]_|github_pat_|glpat-|sk-|sk_live_|xox[abp]-|AIza|Bearer )[\w-]{20}|\bhf_[A-Za-z0-9]{30}"
)
MIN_LENGTH = 6  # characters of a secret
MAX_SCANNED = 1 << 16  # characters of a value; longer ones are data


def text_of(value: Any) -> str:
    if isinstance(value, bytes):
        return value[:MAX_SCANNED].decode("latin-1")
    return value[:MAX_SCANNED] if isinstance(value, str) else ""


def looks_secret(name: str, value: Any) -> bool:
    text = text_of(value)
    if len(text) < MIN_LENGTH:
        return False
    if name.lower().endswith("token") and (text[0] in "<[" or (text.isalpha() and len(text) < 16)):
        return False  # a token of a language model or a parser
    return bool(NAME.search(name) or FORMAT.search(text))


@functools.lru_cache(maxsize=1024)
def in_source(text: str) -> list[str]:
    """Returns the names to which source code assigns a secret."""
    names = [name for name, value in ASSIGNMENT.findall(text) if looks_secret(name, value)]
    return names or (["a string"] if FORMAT.search(text) else [])


class Environment:
    """Refuses values that would publish this process's environment."""

    def __init__(self) -> None:
        self._all = dict(os.environ)
        self._secret = {
            name: value
            for name, value in self._all.items()
            if looks_secret(name, value) and not os.path.exists(value)  # the path of a key is not the key
        }

    def check(self, value: Any) -> None:
        if isinstance(value, dict) and len(value) > max(2, len(self._all) // 2):
            copied = sum(text_of(dict.get(value, name)) == text != "" for name, text in self._all.items())
            if copied > len(self._all) // 2:
                raise CannotTravel("it is a copy of the environment; pass only the values that the function needs")
        text = text_of(value)
        for name, secret in self._secret.items():
            if secret == text or (len(secret) >= 2 * MIN_LENGTH and secret in text):
                raise CannotTravel(f"it contains the value of ${name}, which volunteers would see; remove that value")
