"""Runs pytest inside the sandbox, and writes what became of each test to outcomes.json. run.py starts it."""

import importlib
import json
import os
import sys
import types
from importlib.machinery import ModuleSpec, PathFinder
from pathlib import Path
from typing import Any


class Outcomes:
    """A plugin of pytest."""

    def __init__(self) -> None:
        self.tests: dict[str, tuple[str, str]] = {}

    def pytest_collectreport(self, report: Any) -> None:
        if report.failed:
            self.pytest_runtest_logreport(report)

    def pytest_runtest_logreport(self, report: Any) -> None:
        if report.when == "call" or not report.passed:
            self.tests[report.nodeid] = (report.outcome, report.longreprtext[-1500:] if report.failed else "")


class SuiteFinder:
    """Finds the tests as parts of their library, although the runtime has the rest."""

    @staticmethod
    def find_spec(name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        *package, last = name.split(".")
        return PathFinder.find_spec(name, ["/".join(["/in/suite", *package])]) if last in ("tests", "conftest") else None


def prepare_numpy() -> None:
    sys.maxsize = 2**31 - 1  # the tests take it for the largest size of an array
    # The tests import their helpers as parts of numpy.
    for part in "_core", "random":
        importlib.import_module(f"numpy.{part}").__path__.append(f"/in/suite/{part}")


def main() -> None:
    of_numpy = os.path.isdir("/in/suite/_core")
    if of_numpy:
        prepare_numpy()
    else:
        sys.meta_path.append(SuiteFinder)
    # Some files import these at their top. Only the tests that use them shall fail.
    importlib.import_module("numpy.testing")
    importlib.import_module("numpy.ctypeslib")
    for name in "ctypes", "ctypes.util", "mmap":
        sys.modules[name] = types.ModuleType(name)
    if os.path.isdir("/in/suite/scipy"):
        vars(importlib.import_module("scipy._lib._ccallback_c"))["sine_ctypes"] = None

    outcomes = Outcomes()
    options = "--assert=plain --capture=no --tb=native --rootdir=/in/suite --basetemp=/out/tmp"
    plugins = [f"-pno:{name}" for name in ("cacheprovider", "faulthandler", "threadexception")]
    options += " --import-mode=importlib" if of_numpy else " --import-mode=append --continue-on-collection-errors"
    os.environ["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"
    hypothesis = importlib.import_module("hypothesis")
    settings, phases = hypothesis.settings, [hypothesis.Phase.generate]  # shrinking ends by a clock, which stands still
    settings.register_profile("sandbox", database=None, deadline=None, derandomize=True, max_examples=20, phases=phases)
    settings.load_profile("sandbox")
    importlib.import_module("pytest").main([*options.split(), *plugins, "-m", "not slow", *sys.argv[1:]], [outcomes])
    Path("outcomes.json").write_text(json.dumps(outcomes.tests))


main()
