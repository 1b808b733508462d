"""Calls numpy's public functions with many arguments, and prints a checksum of each function's integer results.

numpy_api.txt is the output of the same numpy version on x86-64 Linux. To see the calls behind a checksum, pass the
function's name as an argument, both there and in the sandbox.
"""

import copy
import sys
import warnings
import zlib

import numpy as np

HUGE = 2**48  # becomes 0 if it is truncated, and is too much to allocate on any machine
VALUES = {
    "v": np.array([3, 0, 2, 1]),
    "i": np.array([3, 0, 2, 1], np.int32),
    "u": np.array([3, 0, 2, 1], np.uint32),
    "e": np.array([], int),
    "b": np.array([True, False, True, True]),
    "m": np.array([[3.0, 0], [1, 2]]),
    "k": np.ma.masked_equal([[1, 5], [3, 2]], 5),
    "z": 0,
    "n": 2,
    "t": (2, 3),
    "H": np.array([3, 0, 2, 1]) + HUGE,
    "s": np.array(["ab", "c\tab"]),
    "T": np.array(["ab", "cab"], "T"),
    "c": "b",
}


def arguments(words):
    return [[VALUES[letter] for letter in word] for word in words.split()]


NUMBERS = arguments("v i u e b m k n t vv vn mz kz mm nn vt vu vH Hv bvv vvv vHv")
STRINGS = arguments("s T sc Tc")
DRAWS = [[], [5], [0.3], [HUGE], [9, 0.3], [2**40, 0.3], [[2**40, 7], 0.3], [-5, HUGE], [90, 80, 50], [2**40, [0.2, 0.8]]]

SIDE_EFFECTS = """dump fromfile fromregex genfromtxt info load loadtxt memmap save savetxt savez savez_compressed seed
    set_printoptions setbufsize show_config show_runtime test tofile"""
UNSPECIFIED = "argpartition empty empty_like ids masked_all masked_all_like ndarray partition recarray"
ENDLESS = "zipf"  # with a huge exponent
SKIPPED = f"{SIDE_EFFECTS} {UNSPECIFIED} {ENDLESS}".split()


def integers(value):
    """Returns the types and values of all integers in a result."""
    if isinstance(value, (list, tuple)):
        return [found for item in value for found in integers(item)]
    if isinstance(value, (np.ndarray, np.generic)) and value.dtype.kind in "iu":
        return [(value.dtype.name, value.tolist())]
    return [value] if type(value) is int else []


def attempt(function, args, options):
    try:
        return integers(function(*map(copy.copy, args), **options))
    except Exception:  # noqa: BLE001 (most arguments do not fit the function)
        return []


def report(prefix, owner, calls, variants=({},)):
    for name in dir(owner):
        if name.startswith("_") or name in SKIPPED or not callable(getattr(owner, name)):
            continue
        results = [attempt(getattr(owner, name), args, options) for options in variants for args in calls]
        if any(results):
            print(f"{prefix}.{name} {zlib.crc32(repr(results).encode()):08x}")
        if f"{prefix}.{name}" in sys.argv:
            print(*zip(calls * len(variants), results, strict=True), sep="\n")


warnings.simplefilter("ignore")
report("np", np, NUMBERS)
report("ndarray", np.ndarray, NUMBERS)
report("linalg", np.linalg, NUMBERS)
report("ma", np.ma, NUMBERS)
report("strings", np.strings, STRINGS)
report("RandomState", np.random.RandomState(1), DRAWS, [{}, {"size": 2}])
report("Generator", np.random.default_rng(1), DRAWS, [{}, {"size": 2}])
