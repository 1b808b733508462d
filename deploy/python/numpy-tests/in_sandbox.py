"""Runs pytest inside the sandbox, and writes what became of each test to outcomes.json. run.py starts it."""

import importlib
import json
import os
import sys
import types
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


def main() -> None:
    sys.maxsize = 2**31 - 1  # the tests take it for the largest size of an array
    # The tests import their helpers as parts of numpy.
    for part in "_core", "random":
        importlib.import_module(f"numpy.{part}").__path__.append(f"/in/suite/{part}")
    # Some files import these at their top. Only the tests that use them shall fail.
    importlib.import_module("numpy.testing")
    importlib.import_module("numpy.ctypeslib")
    for name in "ctypes", "mmap":
        sys.modules[name] = types.ModuleType(name)

    outcomes = Outcomes()
    options = "--assert=plain --capture=no --tb=native --import-mode=importlib --rootdir=/in/suite --basetemp=/out/tmp"
    plugins = [f"-pno:{name}" for name in ("cacheprovider", "faulthandler", "logging", "threadexception")]
    os.environ["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"
    hypothesis = importlib.import_module("hypothesis")
    settings, phases = hypothesis.settings, [hypothesis.Phase.generate]  # shrinking ends by a clock, which stands still
    settings.register_profile("sandbox", database=None, deadline=None, derandomize=True, max_examples=20, phases=phases)
    settings.load_profile("sandbox")
    importlib.import_module("pytest").main([*options.split(), *plugins, "-m", "not slow", *sys.argv[1:]], [outcomes])
    Path("outcomes.json").write_text(json.dumps(outcomes.tests))


main()
