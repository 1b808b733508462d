"""The interpreter's loop for floats must do what the plain loop does, which runs while a function is traced."""

import gc
import random
import sys

rng = random.Random(1)


def place():
    return rng.choice(["x", "y", "z", "a[0]", "a[i]", "b[1]", "b[i]", "[x, y, z][i]"])


def expression(depth):
    if depth == 0:
        return rng.choice([place(), place(), "0.5"])
    return f"({expression(depth - 1)} {rng.choice('+-*/')} {expression(rng.randrange(depth))})"


def statement():
    if rng.random() < 0.2:
        return f"{place()}, {place()} = {expression(1)}, {place()}"
    return f"{place()} {rng.choice(['=', '+=', '-=', '*='])} {expression(rng.randrange(3))}"


def outcomes(function):
    """Floats first, for which the function is specialized; then what must stop the small loop."""
    for x, i in [(1.5, 1)] * 20 + [(0.0, 0), (3, 2), (None, 1), (2.5, -1), (2.5, 3), (2.5, 2**40), (1e308, True), (1j, 0)]:
        shared = float("0.25")
        a, b = [shared, x, shared * 3], [shared * 5, shared, x]
        try:
            result = repr(function(x, shared, shared * 7, i, a, b))
        except (ArithmeticError, IndexError, TypeError) as error:
            result = repr(error), error.__traceback__.tb_next.tb_lineno
        yield result, repr((a, b, shared)), sys.getrefcount(shared), sys.getrefcount(a)


def compare(functions):
    for _ in range(functions):
        source = "\n ".join(["def f(x, y, z, i, a, b):", *(statement() for _ in range(8)), "return x, y, z"])
        names = {}
        exec(source, names)  # noqa: S102
        fast = list(outcomes(names["f"]))
        sys.setprofile(lambda *_: None)
        plain = list(outcomes(names["f"]))
        sys.setprofile(None)
        assert fast == plain, source
    gc.collect()
    return sys.getallocatedblocks()


before = compare(10)
assert compare(100) < before + 100, "floats leak"
