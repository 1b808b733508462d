"""Compiles modules to reproducible bytecode, without running them. Needs Python 3.7 or later.

Each module on standard input, and each .pyc file on standard output, is two little-endian 32-bit lengths followed by a
path and the content.

marshal records whether an object is interned or has other references. Both depend on the modules that Python loads at
startup, which differ between systems, so this script keeps such objects interned and referenced on every system.
"""

import ast
import marshal
import operator
import re
import sys
from decimal import Context, Decimal
from importlib.util import MAGIC_NUMBER, source_hash
from types import CodeType

UNCHECKED_HASH = b"\x01\0\0\0"  # PEP 552; an image's sources never change

OPERATORS = {ast.Add: operator.add, ast.Sub: operator.sub, ast.Mult: operator.mul, ast.Div: operator.truediv}
OPERAND = rb"((?<!\w)[\d.][\d_.]*(e[-+]?\d+)?|\([-+*/()\d\s_.e]+\))"
CONSTANT_POWER = re.compile(OPERAND + rb"\s*\*\*[-+\s]*" + OPERAND, re.IGNORECASE)


def has_float_power(source: bytes) -> bool:
    """Reports whether PowerFolder may find anything. It is too slow to apply to every module."""
    powers = (m[0] for line in source.splitlines() if b"**" in line for m in CONSTANT_POWER.finditer(line))
    return any(re.search(rb"[-./eE]", power) for power in powers)


class PowerFolder(ast.NodeTransformer):
    """Rounds constants such as 6 ** 0.5 correctly. The compiler uses the host's pow, whose last bit varies."""

    def visit_BinOp(self, node: ast.BinOp) -> ast.AST:
        self.generic_visit(node)
        if not isinstance(node.op, ast.Pow):
            return node
        try:
            base, exponent = evaluate(node.left), evaluate(node.right)
            if isinstance(base, int) and isinstance(exponent, int) and exponent >= 0:
                return node
            value = float(Context(prec=50, Emax=307).power(Decimal(float(base)), Decimal(float(exponent))))
        except (ArithmeticError, TypeError, ValueError):
            return node
        return ast.copy_location(ast.Constant(value), node) if base else node  # 0 ** -1 must still raise an error


def evaluate(node: ast.expr) -> float:
    """Returns the value of simple arithmetic on real constants. Anything else raises ValueError."""
    if isinstance(node, ast.BinOp) and type(node.op) in OPERATORS:
        value = OPERATORS[type(node.op)](evaluate(node.left), evaluate(node.right))
    elif isinstance(node, ast.UnaryOp) and isinstance(node.op, ast.USub):
        value = -evaluate(node.operand)
    else:
        value = ast.literal_eval(node)
    if isinstance(value, (int, float)):
        return value
    raise ValueError(value)


def depends_on_addresses(value: object, in_set: bool = False) -> bool:
    """Reports whether a set contains None or Ellipsis. Before Python 3.11, their addresses decide its order."""
    if isinstance(value, CodeType):
        return depends_on_addresses(value.co_consts)
    if isinstance(value, (tuple, frozenset)):
        return any(depends_on_addresses(item, in_set or isinstance(value, frozenset)) for item in value)
    return in_set and (value is None or value is Ellipsis)


def references(value: object) -> object:
    """Returns a second reference to every name and constant in a code object."""
    if isinstance(value, CodeType):
        names = value.co_names, value.co_varnames, value.co_freevars, value.co_cellvars
        return references((value.co_name, value.co_filename, value.co_consts, *names))
    if isinstance(value, (tuple, frozenset)):
        return [references(item) for item in value]
    return value


def main() -> None:
    read, write = sys.stdin.buffer.read, sys.stdout.buffer.write
    sorts_sets = sys.hexversion >= 0x030B0000
    _singletons = [sys.intern(text) for text in ("", *map(chr, range(256)))]
    for header in iter(lambda: read(8), b""):
        path = read(int.from_bytes(header[:4], "little")).decode()
        source = read(int.from_bytes(header[4:], "little"))
        try:
            module = PowerFolder().visit(ast.parse(source)) if has_float_power(source) else source
            code = compile(module, "/" + path, "exec", dont_inherit=True)
        except (SyntaxError, ValueError, RecursionError):
            continue  # a template, or code for another version of Python
        if not sorts_sets and depends_on_addresses(code):
            continue
        directory, _, name = path.rpartition("/")
        target = f"{directory}/__pycache__/{name[:-3]}.{sys.implementation.cache_tag}.pyc".encode()
        _held = references(code)
        data = MAGIC_NUMBER + UNCHECKED_HASH + source_hash(source) + marshal.dumps(code)
        write(len(target).to_bytes(4, "little") + len(data).to_bytes(4, "little") + target + data)


main()
