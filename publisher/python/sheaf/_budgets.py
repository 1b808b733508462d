"""Finds loops that run for a given time. For scripts, the sheaf program does the same."""

from __future__ import annotations

import ast
import re
import textwrap

CLOCK = re.compile(r"(time|perf_counter|monotonic|process_time)(_ns)?|(default_)?timer|(utc)?now")
ORDERINGS = (ast.Lt, ast.LtE, ast.Gt, ast.GtE)


def has_budget(source: str) -> bool:
    """Reports whether elapsed time ends one of a function's loops. A loop that sleeps works as it does natively."""
    try:
        tree = ast.parse(textwrap.dedent(source)) if CLOCK.search(source) else None
    except SyntaxError:  # a lambda over several lines, which has no loop
        return False
    loops = [node for node in ast.walk(tree) if isinstance(node, (ast.While, ast.For))] if tree else []
    return any(_ends_by_time(loop) for loop in loops if "sleep" not in map(_called, ast.walk(loop)))


def _called(node: ast.AST) -> str:
    function = node.func if isinstance(node, ast.Call) else None
    return str(getattr(function, "attr", None) or getattr(function, "id", ""))


def _reads_clock(node: ast.AST) -> bool:
    if not isinstance(node, ast.Call) or node.args or not CLOCK.fullmatch(_called(node)):
        return False
    owner = ast.unparse(node.func).split(".")[-2:-1]  # sim.time() is a simulation's own time
    return owner in ([], ["time"], ["timeit"], ["datetime"])


def _is_timed(expression: ast.AST, times: set[str]) -> bool:
    return any(node.id in times if isinstance(node, ast.Name) else _reads_clock(node) for node in ast.walk(expression))


def _ends_by_time(loop: ast.While | ast.For) -> bool:
    times: set[str] = set()
    tests = [loop.test] if isinstance(loop, ast.While) else []
    for node in ast.walk(loop):
        if isinstance(node, (ast.Assign, ast.AugAssign)) and _is_timed(node.value, times):
            targets = node.targets if isinstance(node, ast.Assign) else [node.target]
            times |= {target.id for target in targets if isinstance(target, ast.Name)}
        elif isinstance(node, ast.If) and isinstance(node.body[-1], (ast.Break, ast.Return)):
            tests.append(node.test)
    comparisons = [node for test in tests for node in ast.walk(test) if isinstance(node, ast.Compare)]
    return any(isinstance(node.ops[0], ORDERINGS) and _is_timed(node, times) for node in comparisons)
