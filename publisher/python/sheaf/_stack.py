"""Finds out which libraries of the large WebAssembly runtimes a job needs.

The answer changes how values are packed: without pandas a Timestamp becomes a datetime, and without scipy its Python
functions are borrowed. So a job is packed without any library at first, and from the start again for each that it lacks.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Callable, Iterable
from typing import NamedTuple, TypeVar

from . import _installed
from ._environment import remedy

T = TypeVar("T")
Stack = frozenset[str]  # keys of LIBRARIES


class Library(NamedTuple):
    package: str
    version: str


# By their top-level modules. They must match addons/cpython/stack.go.
LIBRARIES = {
    "pandas": Library("pandas", "3.0.6"),
    "matplotlib": Library("matplotlib", "3.10.9"),
    "mpl_toolkits": Library("matplotlib", "3.10.9"),
    "pylab": Library("matplotlib", "3.10.9"),
    "PIL": Library("pillow", "12.3.0"),
    "contourpy": Library("contourpy", "1.3.3"),
    "kiwisolver": Library("kiwisolver", "1.4.9"),
    "scipy": Library("scipy", "1.17.1"),
    "sklearn": Library("scikit-learn", "1.8.0"),
}


class Lacks(Exception):
    """The job must be packed again, with this library."""

    def __init__(self, library: str) -> None:
        self.libraries = {library, "scipy"} if library == "sklearn" else {library}


def smallest(pack: Callable[[Stack], T], stack: Stack = frozenset()) -> T:
    """Calls `pack` with more and more libraries, until it lacks none."""
    while True:
        try:
            return pack(stack)
        except Lacks as lack:
            stack |= lack.libraries


def of_packages(packages: Iterable[str]) -> Stack:
    """Returns the libraries among these packages or modules, and among the dependencies of those installed here."""
    names = [re.split(r"[ \[<=>!~;]", package)[0] for package in packages]
    if not names:
        return frozenset()  # without reading what is installed
    found = _installed.with_dependencies(map(_installed.canonical, _installed.providers(names)))
    return frozenset(top for top, library in LIBRARIES.items() if library.package in found)


def other_version(top: str) -> str | None:
    """Returns the version of a library here, if it differs from the runtime's by more than bug fixes."""
    package, version = LIBRARIES[top]
    here: str | None = getattr(sys.modules.get(top), "__version__", None)
    here = here or getattr(_installed.distributions().get(package), "version", None)
    return here if here and here.split(".")[:2] != version.split(".")[:2] else None


def difference(used: Iterable[str]) -> str:
    """Says of which libraries tasks have other versions, if any."""
    tops = sorted(used)
    here = {LIBRARIES[top]: other_version(top) for top in tops}
    differing = [f"{package} {version} instead of {own}" for (package, version), own in here.items() if own]
    if not differing:
        return ""
    return (
        f"tasks get {', '.join(differing)}, so results may differ from those here; "
        f"install the same here, or {remedy(tops, None)}"
    )
