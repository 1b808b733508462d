"""Decides how the modules that a function uses reach the sandbox."""

from __future__ import annotations

import ast
import contextlib
import functools
import sys
import sysconfig
from enum import Enum, auto
from importlib.util import find_spec
from pathlib import Path

from ._errors import CannotTravel

IN_SANDBOX = ("numpy", "sheaf")


class Home(Enum):
    SANDBOX = auto()  # tasks have it anyway
    INSTALLED = auto()  # it travels by its name, with its dependencies
    OWN = auto()  # the user's files
    NOWHERE = auto()  # it cannot be imported: the script or notebook itself, or what is missing


def locate(module: str) -> tuple[Home, Path]:
    """Where a module's top-level package is, and its file or folder."""
    top = module.partition(".")[0]
    if top in IN_SANDBOX or top in sys.builtin_module_names:
        return Home.SANDBOX, Path()
    try:
        spec = None if top == "__main__" else find_spec(top)
    except (ImportError, ValueError):
        spec = None
    if spec is None:
        return Home.NOWHERE, Path()
    place = Path(next(iter(spec.submodule_search_locations or ()), spec.origin or "")).absolute()
    if {"site-packages", "dist-packages"} & set(place.parts):
        return Home.INSTALLED, place
    standard = (Path(sysconfig.get_path("stdlib")).resolve(), Path(sys.base_exec_prefix, "DLLs").resolve())
    if spec.origin == "frozen" or place.parent.name == "lib-dynload" or place.parent.resolve() in standard:
        return Home.SANDBOX, place
    return Home.OWN, place


class Modules:
    """The modules of one job."""

    def __init__(self) -> None:
        self.installed: set[str] = set()
        self.own: dict[str, Path] = {}
        self._locate = functools.cache(locate)

    def importable(self, module: str) -> bool:
        """Whether tasks take a module's functions and classes from it. If not, each travels by itself."""
        return module.partition(".")[0] in self.own or self._locate(module)[0] in (Home.SANDBOX, Home.INSTALLED)

    def need(self, module: str) -> None:
        top = module.partition(".")[0]
        if top in self.installed or top in self.own:
            return
        home, place = self._locate(top)
        if home is Home.NOWHERE:
            raise CannotTravel(f"tasks cannot import the module {top}")
        if home is Home.SANDBOX:
            return
        files = sorted(place.rglob("*")) if place.is_dir() else [place]
        if any(file.suffix in (".so", ".pyd") for file in files):
            raise CannotTravel(f"{top} has compiled extensions, and only pure Python and numpy run in the sandbox")
        if home is Home.INSTALLED:
            self.installed.add(top)
            return
        self.own[top] = place
        for file in files:
            if file.suffix == ".py":
                self._follow(file)

    def want(self, module: str) -> None:
        """Takes a module along if it can travel: an import statement may never be reached, or may be allowed to fail."""
        with contextlib.suppress(CannotTravel):
            self.need(module)

    def _follow(self, file: Path) -> None:
        with contextlib.suppress(SyntaxError):
            for node in ast.walk(ast.parse(file.read_bytes())):
                if isinstance(node, ast.Import):
                    for alias in node.names:
                        self.want(alias.name)
                elif isinstance(node, ast.ImportFrom) and node.module and node.level == 0:
                    self.want(node.module)

    def files(self) -> dict[str, bytes]:
        """The sources of the user's own modules. Other files in their folders are not published unasked."""
        return {
            file.relative_to(place.parent).as_posix(): file.read_bytes()
            for place in self.own.values()
            for file in (place.rglob("*.py") if place.is_dir() else [place])
        }
