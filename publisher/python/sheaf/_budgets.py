"""Finds code that needs a real clock. For scripts, the sheaf program does the same."""

from __future__ import annotations

import ast
import re
import textwrap
from collections.abc import Mapping
from typing import Any

CLOCK = re.compile(r"(time|perf_counter|monotonic|process_time)(_ns)?|(default_)?timer|(utc)?now")
ORDERINGS = (ast.Lt, ast.LtE, ast.Gt, ast.GtE)
ENDLESS = re.compile(r"\b(count|cycle)\(|\brange\(.*(maxsize|10 \*\* (9|\d\d)|\d{10})")
TODAY = r"\b(?:date|datetime|Timestamp)\.(?:today|now|utcnow)\(\)"
CALENDAR = r"(?:\.(?:year|month|day|(?:iso)?weekday|isocalendar|toordinal)\b| ?[-+] ?[\w.]*\((?:days|weeks)=)"
DIRECTLY = rf"{TODAY}{CALENDAR}|today\(\) ?[-<>]|[-<>]=? ?[\w.]*date\.today\(\)"
BY_VARIABLE = rf"\b(\w+) = (?:\w+ or )?[\w.]*{TODAY}\s.*\b\1{CALENDAR}"
DATED = re.compile(f"{DIRECTLY}|{BY_VARIABLE}", re.DOTALL)


def uses_date(source: str) -> bool:
    """Reports whether a function computes with today's date. Measuring a duration, or stamping a file, is harmless."""
    return bool(DATED.search(re.sub("#.*", "", source)))


def has_budget(source: str, variables: Mapping[str, Any]) -> bool:
    """Reports whether only elapsed time ends one of a function's loops. A loop that sleeps works as it does natively."""
    if not CLOCK.search(source):
        return False
    try:
        nodes = list(ast.walk(ast.parse(textwrap.dedent(source))))
    except SyntaxError:  # a lambda over several lines, which has no loop
        return False
    imports = [node for node in nodes if isinstance(node, ast.ImportFrom) and node.module in ("time", "timeit")]
    clocks = {alias.asname or alias.name for node in imports for alias in node.names}
    clocks |= {name for name in variables if CLOCK.fullmatch(name) and _is_from_time(variables[name])}
    loops = [node for node in nodes if isinstance(node, (ast.While, ast.For))]
    return any(_ends_by_time(loop, clocks) for loop in loops if "sleep" not in map(_called, ast.walk(loop)))


def _is_from_time(value: Any) -> bool:
    return getattr(value, "__module__", None) == "time"


def _called(node: ast.AST) -> str:
    function = node.func if isinstance(node, ast.Call) else None
    return str(getattr(function, "attr", None) or getattr(function, "id", ""))


def _reads_clock(node: ast.AST, clocks: set[str]) -> bool:
    if not isinstance(node, ast.Call) or node.args or not CLOCK.fullmatch(_called(node)):
        return False
    *owners, name = ast.unparse(node.func).split(".")  # sim.time() and now() may be a simulation's own time
    return owners[-1] in ("time", "timeit", "datetime") if owners else name in clocks


def _is_timed(expression: ast.AST, times: set[str], clocks: set[str]) -> bool:
    nodes = ast.walk(expression)
    return any(node.id in times if isinstance(node, ast.Name) else _reads_clock(node, clocks) for node in nodes)


def _conditions(loop: ast.While | ast.For) -> list[ast.expr]:
    """Returns the conditions that end a loop. For one with a bound of its own, that is just the bound."""
    if isinstance(loop, ast.For) and not ENDLESS.search(ast.unparse(loop.iter)):
        return [loop.iter]
    if isinstance(loop, ast.While) and not isinstance(loop.test, ast.Constant):
        return _alternatives(loop.test, ast.And)
    ends = _exits(loop)
    tests = [node.test for node in ast.walk(loop) if isinstance(node, ast.If) and node.body[-1] in ends]
    if len(tests) < len(ends):  # something other than a condition leads to an exit
        return []
    return [condition for test in tests for condition in _alternatives(test, ast.Or)]


def _exits(loop: ast.While | ast.For) -> set[ast.AST]:
    """Returns the statements that leave a loop."""
    inside = [node for statement in loop.body for node in ast.walk(statement)]
    found: set[ast.AST] = {node for node in inside if isinstance(node, (ast.Break, ast.Return))}
    for inner in inside:
        if isinstance(inner, (ast.While, ast.For)):
            found -= {node for statement in inner.body for node in ast.walk(statement) if isinstance(node, ast.Break)}
        elif isinstance(inner, ast.FunctionDef):
            found -= set(ast.walk(inner))
    return found


def _alternatives(test: ast.expr, operator: type) -> list[ast.expr]:
    return test.values if isinstance(test, ast.BoolOp) and isinstance(test.op, operator) else [test]


def _ends_by_time(loop: ast.While | ast.For, clocks: set[str]) -> bool:
    times: set[str] = set()
    for node in ast.walk(loop):
        if isinstance(node, (ast.Assign, ast.AugAssign)) and _is_timed(node.value, times, clocks):
            targets = node.targets if isinstance(node, ast.Assign) else [node.target]
            times |= {target.id for target in targets if isinstance(target, ast.Name)}

    def compares_times(condition: ast.expr) -> bool:
        comparisons = [node for node in ast.walk(condition) if isinstance(node, ast.Compare)]
        return any(isinstance(node.ops[0], ORDERINGS) and _is_timed(node, times, clocks) for node in comparisons)

    conditions = _conditions(loop)
    return bool(conditions) and all(map(compares_times, conditions))
