"""Finds what a script does that works differently in a task, or in only one of the two runtimes."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator

from .source import Source, keywords, last_name, text

# Code that uses one of these may need more than it imports, wait for other workers, or compute differently in
# WebAssembly. This is the only such list: the Python package has its functions judged by it, too.
NATIVE = re.compile(
    r"(.*\.)?(__import__|import_module|allow_pickle|shared_memory|Process|Manager"
    r"|c?longdouble|float128|complex256|FloatingPointError|pickle\.(loads?|Unpickler)"
    r"|os\.(system|popen|fork|exec\w+|spawn\w+)|subprocess\.(run|call|check_\w+|Popen|get\w+)|CDLL|cdll|ctypeslib)"
)
LONG_DOUBLES = ("longdouble", "clongdouble", "float128", "complex256")

CLOCK = re.compile(r"(time|perf_counter|monotonic|process_time)(_ns)?|(default_)?timer|(utc)?now")
# Other calls that CLOCK matches, such as sim.time() and now(), may give a simulation's own time.
REAL_CLOCK = re.compile(r"(.*\.)?(time|timeit|datetime)\.\w+|(perf_counter|monotonic|process_time)(_ns)?")
TODAY = re.compile(r"(.*\.)?(date|datetime|Timestamp)\.(today|now|utcnow)")
CALENDAR = ("year", "month", "day", "days", "weeks", "weekday", "isoweekday", "isocalendar", "toordinal", "date")
MOMENTS = ("datetime", "Timestamp", "strptime", "fromisoformat", "to_datetime")
ENDLESS = re.compile(r"\b(count|cycle)\(|\brange\(.*(maxsize|10 \*\* (9|\d\d)|\d{10})")
TIME_LIMIT = re.compile(r"(?i)time_?(limit|budget)|max_?time_in_seconds|maxtime")
POOL = re.compile(r"(Thread|Process|Processing)?Pool(Executor)?|Parallel")
GLOBAL_DRAW = re.compile(r"(numpy\.)?random\.(?!seed$|[gs]et_?state$|default_rng$)[a-z_]+")
GENERATOR = re.compile(r"random\.(System)?Random|numpy\.random\.(default_rng|RandomState|SeedSequence|PCG64|MT19937)")
PARENT = re.compile(r"(^|[/=\s])\.\.(/|$)")
FILE_TIMES = ("getmtime", "getctime", "st_mtime", "st_ctime", "st_mtime_ns", "st_ctime_ns")
ORDERINGS = (ast.Lt, ast.LtE, ast.Gt, ast.GtE)

REPEATS = (
    "its unseeded random numbers differ between tasks, but are the same each time you run this job. "
    "For a new sample, use other parameter values, or add a variable such as --env BATCH=2."
)


def raises_float_errors(source: Source) -> bool:
    calls = source.calls_of("seterr", "errstate")
    return any(text(mode) == "raise" for call in calls for mode in (*call.args, *keywords(call).values()))


def uses_parent(source: Source) -> bool:
    """Reports whether code seems to name the directory above the script, or above the current directory."""
    return (
        any(PARENT.search(text(node)) for node in source.all(ast.Constant))
        or any(last_name(node) in ("pardir", "parents") for node in source.all(ast.Attribute))
        or any(node.attr == last_name(node.value) == "parent" for node in source.all(ast.Attribute))
        or "os.pardir" in source.aliases.values()
        or len(source.calls_of("dirname")) > 1
    )


def relies_on_steps(script: Source) -> bool:
    """Reports whether a script defines the generator steps(), and leaves calling it to the runtime."""
    defined = [node for node in script.tree.body if isinstance(node, ast.FunctionDef) and node.name == "steps"]
    yields = any(isinstance(node, (ast.Yield, ast.YieldFrom)) for function in defined for node in ast.walk(function))
    return yields and not any(node.id == "steps" and isinstance(node.ctx, ast.Load) for node in script.all(ast.Name))


def variables(source: Source) -> Iterator[dict[str, object]]:
    """Yields the uses of environment variables."""
    for node in source.nodes:
        if isinstance(node, ast.Subscript) and last_name(node.value) == "environ":
            name, sets = text(node.slice), isinstance(node.ctx, ast.Store)
        elif (
            isinstance(node, ast.Call) and node.args and source.full_name(node.func).endswith(("getenv", "environ.get"))
        ):
            name, sets = text(node.args[0]), False
        else:
            continue
        if name:
            yield {"Name": name, "Set": sets, "Fallback": any(map(prefers_argument, source.around(node)))}


def prefers_argument(node: ast.AST) -> bool:
    if isinstance(node, (ast.IfExp, ast.BoolOp)):
        return any(last_name(part) in ("argv", "args") for part in ast.walk(node))
    return last_name(node) == "add_argument"


def timed(source: Source) -> Iterator[tuple[str, ast.AST]]:
    """Yields the conditions and seeds that use the clock, or a variable that was computed from it."""
    if not any(CLOCK.fullmatch(last_name(call)) for call in source.calls):
        return
    times: set[str] = set()

    def is_timed(expression: ast.AST) -> bool:
        return any(
            not node.args and CLOCK.fullmatch(last_name(node))
            if isinstance(node, ast.Call)
            else source.full_name(node) in times
            for node in ast.walk(expression)
        )

    loops = []
    for node in source.nodes:
        if isinstance(node, (ast.Assign, ast.AugAssign, ast.AnnAssign)) and node.value:
            targets = node.targets if isinstance(node, ast.Assign) else [node.target]
            names = {source.full_name(target) for target in targets} - {""}
            if is_timed(node.value):
                times |= names
            elif not isinstance(node, ast.AugAssign):
                times -= names
        elif isinstance(node, ast.Compare) and any(isinstance(operator, ORDERINGS) for operator in node.ops):
            around = list(source.around(node))
            if any(isinstance(outer, (ast.While, ast.If, ast.IfExp, ast.Return)) for outer in around) and is_timed(
                node
            ):
                yield "elapsed", node
            elif isinstance(around[-1], ast.While):
                loops.append(node)
        elif isinstance(node, ast.Call) and last_name(node).endswith(("seed", "default_rng", "Random", "RandomState")):
            *_, statement = source.around(node)
            if source.parents[statement] is not source.tree and is_timed(node):
                yield "seed", node
    # A loop's condition comes before the assignments in its body.
    yield from (("elapsed", test) for test in loops if is_timed(test))


def dated(source: Source) -> Iterator[ast.AST]:
    """Yields the places that compute with today's date. Measuring a duration, or stamping a file, is harmless."""
    calls: dict[ast.AST, str] = {c: last_name(c) for c in source.calls if TODAY.fullmatch(source.full_name(c.func))}
    variables: dict[str, str] = {}
    for call, name in calls.items():
        *between, statement = source.around(call)
        if isinstance(statement, ast.Assign) and all(isinstance(node, (ast.BoolOp, ast.IfExp)) for node in between):
            variables |= dict.fromkeys(filter(None, map(source.full_name, statement.targets)), name)

    def origin(node: ast.AST) -> str | None:
        return calls.get(node) or variables.get(source.full_name(node))

    for node in filter(origin, source.nodes if calls else ()):
        outer = source.parents[node]
        if isinstance(outer, ast.Attribute) and outer.attr in CALENDAR:
            if not isinstance(source.parents[outer], ast.FormattedValue):
                yield node
        elif isinstance(outer, (ast.BinOp, ast.Compare)) and len([*filter(origin, ast.iter_child_nodes(outer))]) == 1:
            parts = [*ast.walk(outer), source.parents[outer]]
            words = {part.arg if isinstance(part, ast.keyword) else last_name(part) for part in parts}
            has_moment = any(isinstance(part, ast.Call) and last_name(part) in MOMENTS for part in parts)
            if origin(node) == "today" or has_moment or not words.isdisjoint(CALENDAR):
                yield node


def conditions(loop: ast.While | ast.For) -> list[ast.expr]:
    """Returns the conditions that end a loop. For one with a bound of its own, that is just the bound."""
    if isinstance(loop, ast.For) and not ENDLESS.search(ast.unparse(loop.iter)):
        return [loop.iter]
    if isinstance(loop, ast.While) and not isinstance(loop.test, ast.Constant):
        return alternatives(loop.test, ast.And)
    ends = exits(loop)
    tests = [node.test for node in ast.walk(loop) if isinstance(node, ast.If) and node.body[-1] in ends]
    if len(tests) < len(ends):  # something other than a condition leads to an exit
        return []
    return [condition for test in tests for condition in alternatives(test, ast.Or)]


def exits(loop: ast.While | ast.For) -> set[ast.AST]:
    """Returns the statements that leave a loop."""
    inside = [node for statement in loop.body for node in ast.walk(statement)]
    found: set[ast.AST] = {node for node in inside if isinstance(node, (ast.Break, ast.Return))}
    for inner in inside:
        if isinstance(inner, (ast.While, ast.For)):
            found -= {node for statement in inner.body for node in ast.walk(statement) if isinstance(node, ast.Break)}
        elif isinstance(inner, ast.FunctionDef):
            found -= set(ast.walk(inner))
    return found


def alternatives(test: ast.expr, operator: type) -> list[ast.expr]:
    return test.values if isinstance(test, ast.BoolOp) and isinstance(test.op, operator) else [test]


def budgets(source: Source, comparisons: set[ast.AST]) -> Iterator[ast.AST]:
    """Yields a condition of each loop that only comparisons of times end. A loop that sleeps works as it does natively."""
    loops: list[ast.While | ast.For] = [*source.all(ast.While), *source.all(ast.For)]
    for loop in loops if comparisons else ():
        calls = [node for node in ast.walk(loop) if isinstance(node, ast.Call)]
        clocks = [source.full_name(call.func) for call in calls if CLOCK.fullmatch(last_name(call))]
        if any(map(REAL_CLOCK.fullmatch, clocks)) and "sleep" not in map(last_name, calls):
            ends = conditions(loop)
            if all(comparisons.intersection(ast.walk(end)) for end in ends):
                yield from ends[:1]


def draws_unseeded(sources: list[Source]) -> bool:
    calls = [(source.full_name(call.func), call) for source in sources for call in source.calls]
    seeded = any(last_name(call) == "seed" and (call.args or call.keywords) for _, call in calls)
    return any(
        not (call.args or call.keywords) if GENERATOR.fullmatch(name) else not seeded and GLOBAL_DRAW.fullmatch(name)
        for name, call in calls
    )


def hazards(source: Source, has_pool: bool) -> Iterator[tuple[str, ast.AST]]:
    """Yields the code that seems to rely on something that environments simulate. Package pins explains each kind."""
    uses = list(timed(source))
    yield from uses
    for condition in budgets(source, {node for kind, node in uses if kind == "elapsed"}):
        yield "budget", condition
    for node in dated(source):
        yield "date", node
    for node in source.references:
        if last_name(node) in FILE_TIMES:
            yield "file time", node
        elif isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store):
            if any(map(TIME_LIMIT.fullmatch, source.full_name(node).split(".")[1:])):
                yield "elapsed", node
        elif has_pool and last_name(node) == "FIRST_COMPLETED":
            yield "race", node
    for call in source.calls:
        name, named = last_name(call), keywords(call)
        waits = "timeout" in named
        if name == "SetTimeLimit" or name == "optimize" and waits or any(map(TIME_LIMIT.fullmatch, named)):
            yield "elapsed", call
        elif name in ("Process", "Thread") and "target" in named:
            yield "own workers", call
        elif has_pool and (name == "is_set" or waits and name in ("get", "next", "result", "wait", "as_completed")):
            yield "race", call
        elif has_pool and name in ("getpid", "current_process", "current_thread", "get_ident"):
            only_shown = any(last_name(outer) in ("print", "info", "debug", "Process") for outer in source.around(call))
            if not only_shown:
                yield "worker", call


def first_hazards(sources: list[Source], has_pool: bool) -> dict[str, dict[str, object]]:
    places = [(s.name, getattr(node, "lineno", 1), kind) for s in sources for kind, node in hazards(s, has_pool)]
    return {kind: {"File": file, "Line": line} for file, line, kind in sorted(places, reverse=True)}


def warnings(
    sources: list[Source], names: set[str], calls: set[str], budget: dict[str, object]
) -> dict[str, list[str]]:
    """Returns the warnings for each runtime. budget is where the code depends on elapsed time, if it does."""
    script = sources[-1]
    native, webassembly = [], []
    if draws_unseeded(sources):
        native.append(REPEATS)
        webassembly.append(REPEATS)
    if relies_on_steps(script):
        remedy = "To run it, end the script with: for _ in steps(): pass"
        native.append(f"steps() is not run automatically in a native environment. {remedy}")
        if "/" in script.name:
            webassembly.append(f"steps() is not run automatically in a package's module. {remedy}")
    if names & {"plt.show", "pyplot.show", "pylab.show", "matplotlib.pyplot.show"} and "savefig" not in calls:
        native.append("tasks have no screen, so show() does nothing. To keep a figure, call savefig().")
    if calls & {"FuncAnimation", "ArtistAnimation"} and not calls & {"save", "to_jshtml"}:
        webassembly.append('tasks cannot play an animation. To compute its frames, call its save("movie.gif").')
    native, webassembly = ([f"{script.name}: {warning}" for warning in texts] for texts in (native, webassembly))
    if budget:
        webassembly.append(
            f"Line {budget['Line']} of {budget['File']} seems to depend on elapsed time. A task's clock hardly moves, "
            "so a time limit may never expire. Count iterations instead."
        )
    return {"Native": native, "WebAssembly": webassembly}


def describe(sources: list[Source]) -> dict[str, object]:
    """The script is the last of the sources."""
    names = {source.full_name(node) for source in sources for node in source.references}
    names |= {name for source in sources for name in source.aliases.values()}
    names |= {keyword.arg or "" for source in sources for keyword in source.all(ast.keyword)}
    names |= {parameter.arg for source in sources for parameter in source.all(ast.arg)}
    strings = {text(node) for source in sources for node in source.all(ast.Constant)}
    calls = {last_name(call) for source in sources for call in source.calls}
    places = first_hazards(sources, has_pool=any(map(POOL.fullmatch, calls)))
    return {
        "Names": " ".join(sorted(names)).lower(),
        "Native": any(map(NATIVE.fullmatch, names))
        or not strings.isdisjoint(LONG_DOUBLES)
        or any(map(raises_float_errors, sources)),
        "UsesParent": any(map(uses_parent, sources)),
        "ChangesPath": "addsitedir" in calls or not names.isdisjoint(("sys.path", "sys.modules", "sys.meta_path")),
        "UsesPath": "sys.path" in names,
        "InsertsPath": "sys.path.insert" in names,
        "Warnings": warnings(sources, names, calls, places.get("elapsed", {})),
        "Variables": [variable for source in sources for variable in variables(source)],
        "Hazards": places,
    }
