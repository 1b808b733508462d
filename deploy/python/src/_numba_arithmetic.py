"""Gives the operators of a function numba's meaning: numbers are widened to 64 bits, where integers wrap.

`marked` changes the arguments of the instructions, so that the interpreter calls numba.c, which calls this module.
"""

import dis
import operator
import sys
from collections.abc import Iterator
from itertools import pairwise
from opcode import opmap
from types import CodeType
from typing import Any

import _numba_operators  # type: ignore[import-not-found]
import numpy as np

# In the order of BINARY_OP's arguments, where the in-place operators come next.
NAMES = "add and floordiv lshift matmul mul mod or pow rshift sub truediv xor".split()  # noqa: SIM905
OPERATORS = [getattr(operator, f"__{prefix}{name}__") for prefix in ("", "i") for name in NAMES]
DIVISIONS, SHIFTS, LOGIC = ("truediv", "floordiv", "mod"), ("lshift", "rshift"), ("and", "or", "xor")
BITWISE = (operator.and_, operator.or_, operator.xor)  # these cannot overflow
CHECKED, UNCHECKED = 32, 64  # the marks, which say whether a division by zero raises an error
CARRIED = 128  # a further mark, with which numba.c checks that the result suits the variable that receives it
UNFUSED = (opmap["STORE_FAST"], opmap["RETURN_VALUE"], opmap["LOAD_METHOD"])  # these end an expression of arrays

BOOLEANS = (bool, np.bool_)
INTEGERS = (int, np.integer, np.bool_)
NUMBERS = (*INTEGERS, float, complex, np.inexact)
WIDE = {int: np.int64, float: np.float64, complex: np.complex128}


def _carried(code: CodeType) -> Iterator[int]:
    """Yields the offsets of operations that update a variable from before their loop or branch.

    numba gives such a variable one type for both its old and its new value.
    """
    steps = list(dis.get_instructions(code))
    operations = {step.offset: before.offset for before, step in pairwise(steps) if before.opname == "BINARY_OP"}
    accesses = [step for step in steps if step.opname in ("LOAD_FAST", "STORE_FAST")]
    for start, end in {tuple(sorted((step.offset, step.argval))) for step in steps if step.opcode in dis.hasjrel}:
        by_variable: dict[str, list[dis.Instruction]] = {}
        for step in accesses:
            if start <= step.offset < end:
                by_variable.setdefault(step.argval, []).append(step)
        for uses in by_variable.values():
            stores = [step.offset for step in uses if step.opname == "STORE_FAST"]
            if uses[0].opname == "LOAD_FAST" and stores and stores[-1] in operations:  # and not a cast
                yield from (operations[store] for store in stores if store in operations)


def marked(code: CodeType, checks_division: bool) -> CodeType:
    instructions = bytearray(code.co_code)
    for at in range(0, len(instructions), 2):
        if instructions[at] in (opmap["BINARY_OP"], opmap["UNARY_INVERT"], opmap["STORE_SUBSCR"]):
            instructions[at + 1] |= CHECKED if checks_division else UNCHECKED
    for at in _carried(code):
        instructions[at + 1] |= CARRIED
    constants = (marked(each, checks_division) if isinstance(each, CodeType) else each for each in code.co_consts)
    return code.replace(co_code=bytes(instructions), co_consts=tuple(constants))


def _is_unsigned(n: Any) -> bool:
    return isinstance(n, np.unsignedinteger) or isinstance(n, int) and n >= 2**63


def _wrapped(n: Any, unsigned: bool) -> int:
    return int(n) % 2**64 if unsigned else (int(n) + 2**63) % 2**64 - 2**63


def _of_integers(name: str, apply: Any, left: Any, right: Any) -> Any:
    unsigned = _is_unsigned(left) and (name in SHIFTS or _is_unsigned(right))
    a, b = _wrapped(left, unsigned), _wrapped(right, unsigned)
    if name in SHIFTS:
        result = apply(a, b % 64)
    elif name == "pow":
        result = pow(a, b, 2**64) if b >= 0 else int(a**b)
    else:
        result = 0 if b == 0 and name in DIVISIONS else apply(a, b)
    result = _wrapped(result, unsigned)
    if unsigned:
        return np.uint64(result)
    return result if type(left) is type(right) is int and abs(result) < 2**31 else np.int64(result)


def _typed(value: Any) -> Any:
    """numpy would let a Python number take the type of the other operand."""
    kind = WIDE.get(type(value))
    if kind is np.int64 and _is_unsigned(value):
        return np.uint64(value)
    return kind(value) if kind else value


def _with_array(number: Any, array: Any) -> Any:
    return int(number) if isinstance(number, INTEGERS) and array.dtype.kind in "fc" else _typed(number)


def _of_arrays(apply: Any, left: Any, right: Any) -> Any:
    """numba computes a whole expression for each element, so its intermediate integers have 64 bits."""
    result = apply(left, right)
    if result.dtype.kind not in "biu" or result.dtype.itemsize == 8 or apply in BITWISE:
        return result
    frame = sys._getframe(2)
    if frame.f_code.co_code[frame.f_lasti + 4] in UNFUSED:  # the instruction that follows the operation and its cache
        return result
    if (result != apply(np.asarray(left, np.int64), np.asarray(right, np.int64))).any():
        raise OverflowError(
            f"An operation on arrays overflowed {result.dtype}, and numba might keep more bits. "
            "Convert the arrays with astype(np.int64), or assign the result to a variable to let it wrap."
        )
    return result


def _operate(argument: int, left: Any, right: Any) -> Any:
    index = argument % CHECKED
    name, apply = NAMES[index % len(NAMES)], OPERATORS[index]
    if isinstance(left, np.ndarray) and index >= len(NAMES):
        return apply(left, right)
    if isinstance(left, np.ndarray):
        return _of_arrays(apply, left, _with_array(right, left))
    if isinstance(right, np.ndarray):
        return _of_arrays(apply, _with_array(left, right), right)
    if not (isinstance(left, NUMBERS) and isinstance(right, NUMBERS)):
        return apply(left, right)
    if argument < UNCHECKED and name in DIVISIONS and right == 0:
        raise ZeroDivisionError("division by zero")
    if name in LOGIC and isinstance(left, BOOLEANS) and isinstance(right, BOOLEANS):
        return apply(left, right)
    if name != "truediv" and isinstance(left, INTEGERS) and isinstance(right, INTEGERS):
        return _of_integers(name, apply, left, right)
    if name == "pow" and isinstance(right, INTEGERS):
        return apply(_typed(left), int(right))
    return apply(_typed(left), _typed(right))


def _convert(array: Any, value: Any) -> Any:
    if not isinstance(array, np.ndarray):
        return value
    return np.asarray(value).astype(array.dtype)


_numba_operators.install(_operate, _convert, np.int64, np.uint64)
