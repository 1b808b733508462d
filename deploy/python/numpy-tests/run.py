#!/usr/bin/python3.11
"""Runs the libraries' own tests in Sheaf's sandbox, but for the slow ones.

Exit code 1 if a test fails that failures.txt does not list, or if a line there fits no failure.
"""

import argparse
import compileall
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from py_compile import PycInvalidationMode

HERE = Path(__file__).resolve().parent

# test_multiarray.py has tests of two areas.
SORTING = "sort or partition"


def files(part: str, names: str, *options: str) -> list[list[str]]:
    return [[f"/in/suite/{part}/tests/test_{name}.py", *options] for name in names.split()]


AREAS = {
    "arrays": files("_core", "multiarray", "-k", f"not ({SORTING})")
    + files("_core", "api indexing item_selection shape_base function_base")
    + files("_core", "numeric", "-k", "not TestLikeFuncs"),  # slow
    "arithmetic": files("_core", "umath ufunc umath_complex einsum")
    + files("_core", "scalarmath", "-k", "not test_float_modulus_exact")  # slow
    + files("lib", "histograms"),
    "sorting": files("_core", "multiarray", "-k", SORTING) + files("lib", "arraysetops"),
    "random": files("random", "direct generator_mt19937 generator_mt19937_regressions random randomstate")
    + files("random", "randomstate_regression regression seed_sequence smoke"),
    "fft": files("fft", "pocketfft helper"),
    "linalg": files("linalg", "linalg regression deprecations") + files("polynomial", "polynomial"),
}

# These need python-science.wasm.
LIBRARIES: dict[str, list[list[str]]] = {}
for line in (HERE / "libraries.txt").read_text().splitlines():
    if not line.startswith("#"):
        directory, *names = line.split()
        LIBRARIES.setdefault(directory.partition("/")[0], []).append([f"/in/suite/{directory}/test_{name}.py" for name in names])


def lay_out(inputs: Path, suite: Path) -> None:
    """Fills the folder that the tasks get as /in."""
    pip = [sys.executable, "-m", "pip", "install", "--quiet", "--no-deps", "--no-compile", "--root-user-action=ignore"]
    subprocess.run([*pip, "--require-hashes", "--target", inputs, "-r", HERE / "requirements.txt"], check=True)
    shutil.unpack_archive(suite, inputs / "suite")
    shutil.copy(HERE / "in_sandbox.py", inputs)
    (inputs / "suite/pytest.ini").write_text("[pytest]\nmarkers = slow\n")
    mode = PycInvalidationMode.UNCHECKED_HASH
    compileall.compile_dir(inputs, ddir="/in", quiet=2, rx=re.compile("/suite/"), invalidation_mode=mode)


def run(sheaf: str, runtime: Path, inputs: Path, file: str, *options: str) -> dict[str, list[str]]:
    """Runs pytest as one task, and returns the outcome and the error of each test."""
    with tempfile.TemporaryDirectory() as out:
        command = [sheaf, "task", "run", str(runtime), f"--in={inputs}", f"--out={out}", "--work=1T", "--output=512"]
        command += ["--", "/in/in_sandbox.py", file, *options]
        ended = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        tests = json.loads(Path(out, "outcomes.json").read_text()) if ended.returncode == 0 else None
        return tests or {file: ["failed", ended.stdout[-1500:]]}


def run_area(sheaf: str, runtime: Path, area: str) -> dict[str, list[str]]:
    library = "numpy"
    if area in LIBRARIES:
        library, runtime = area, runtime.with_name("python-science.wasm")
    subprocess.run([sheaf, "task", "run", runtime, "--", "-c", "import numpy"], check=True)  # compiles it once
    with tempfile.TemporaryDirectory() as folder, ThreadPoolExecutor(os.cpu_count()) as pool:
        lay_out(Path(folder), runtime.with_name(f"{library}-tests.tar.gz"))
        results = pool.map(lambda file: run(sheaf, runtime, Path(folder), *file), (AREAS | LIBRARIES)[area])
        return {name: outcome for result in results for name, outcome in result.items()}


def judge(tests: dict[str, list[str]]) -> bool:
    """Prints where the outcomes differ from failures.txt, and returns whether they agree."""
    listed = {line for line in (HERE / "failures.txt").read_text().splitlines() if not line.startswith("#")}
    ran = {name.partition("[")[0] for name in tests}
    failed = {name.partition("[")[0]: error for name, (outcome, error) in tests.items() if outcome == "failed"}
    for name in sorted(failed.keys() - listed):
        print(f"FAILED {name}\n{failed[name]}\n")
    for name in sorted((listed & ran) - failed.keys()):
        print(f"{name} does not fail: take it out of failures.txt")
    return failed.keys() == listed & ran


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("areas", nargs="*", metavar="AREA", help=f"{', '.join(AREAS | LIBRARIES)}; default: all of numpy's")
    parser.add_argument("--sheaf", default="sheaf", metavar="PROGRAM", help="default: the one on PATH")
    parser.add_argument("--runtime", metavar="FILE", help="with the tests beside it; default: what build.sh makes")
    args = parser.parse_args()
    if unknown := set(args.areas) - AREAS.keys() - LIBRARIES.keys():
        parser.error(f"there is no area {unknown.pop()}; choose from {', '.join(AREAS | LIBRARIES)}")
    if not shutil.which(args.sheaf):
        parser.error(f"there is no program {args.sheaf}; build it with `go build ./cmd/sheaf` and name it with --sheaf")
    build = [str(HERE.parent / "build.sh"), *(["--science"] if LIBRARIES.keys() & args.areas else [])]
    runtime = Path(args.runtime or subprocess.check_output(build, text=True).strip())

    good = True
    for area in args.areas or AREAS:
        began = time.monotonic()
        tests = run_area(args.sheaf, runtime, area)
        good &= judge(tests)
        count = Counter(outcome for outcome, _ in tests.values())
        counts = ", ".join(f"{count[outcome]} {outcome}" for outcome in ("passed", "skipped", "failed"))
        print(f"{area}: {counts} in {time.monotonic() - began:.0f} s", flush=True)
    print("All failures are those of failures.txt." if good else "The outcomes differ from failures.txt.")
    return 0 if good else 1


if __name__ == "__main__":
    sys.exit(main())
