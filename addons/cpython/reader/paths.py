"""Follows strings through assignments and path operations to the calls that use them.

A path is held as a template, in which {x} stands for a part that is known only at run time. An expression has several
templates if branches or a loop over literals give it several values.
"""

from __future__ import annotations

import ast
import itertools
import posixpath
import re
from collections.abc import Iterable

from .options import destination
from .source import FUNCTIONS, Source, keywords, last_name, text

SCRIPT_DIR = "\x01"  # starts a template that is built from __file__
UNKNOWN = ["{}"]
MAX_DEPTH = 100  # of the tree; what lies deeper is unknown
MAX_VALUES = 16
MAX_LENGTH = 1024

WRITER = re.compile(
    r"save(txt|z|z_compressed|fig|mat)?|im(save|write)|to_(csv|json|pickle|parquet|feather|hdf|excel|netcdf)|tofile"
    r"|write_(text|bytes)|touch|\w*FileHandler"
)
READER = re.compile(
    r"open|l?exists|is_?file|is_?dir|access|getsize|getlines?|load(txt|mat)?|genfromtxt|fromfile|imread|ZipFile"
    r"|read(_(text|bytes|csv|table|json|pickle|parquet|excel))?"
)
PROBE = re.compile(r"l?exists|is_?file|is_?dir|access|getlines?")
MISSING_FILE = re.compile(r"\b((Base)?Exception|(OS|IO|FileNotFound)Error)\b")
WRITE_MODE = re.compile(r"[wax][bt+]{0,2}")
PLACEHOLDER = re.compile(r"\{[^{}]*\}")
VARIABLE = re.compile(r"\{[^{}]*\}|%[0-9.]*[sdifg]|[*?]")
PATH_KEYWORDS = ("file", "fname", "filename", "path", "path_or_buf")
PATH_METHODS = ("joinpath", "rglob", "read_text", "write_text", "write_bytes", "touch")
ESCAPES = str.maketrans({"\a": r"\a", "\b": r"\b", "\f": r"\f", "\n": r"\n", "\r": r"\r", "\t": r"\t", "\v": r"\v"})

# The value that each of these has on Windows, and the one that it has in every task.
SYSTEM = {
    "os.name": ("nt", "posix"),
    "os.sep": ("\\", "/"),
    "sys.platform": ("win32", ""),
    "platform.system": ("Windows", ""),
}


def outcome_in_tasks(test: ast.expr, source: Source) -> bool | None:
    """Returns the outcome of a test for Windows, or None for any other condition."""
    if isinstance(test, ast.UnaryOp) and isinstance(test.op, ast.Not):
        outcome = outcome_in_tasks(test.operand, source)
        return None if outcome is None else not outcome
    if not isinstance(test, (ast.Compare, ast.Call)):
        return None
    nodes = list(ast.walk(test))
    literals = [text(node).lower() for node in nodes if text(node)]
    subjects = [SYSTEM[name] for name in map(source.full_name, nodes) if name in SYSTEM]
    if len(subjects) != 1 or len(literals) != 1:
        return None
    negated = isinstance(test, ast.Compare) and isinstance(test.ops[0], (ast.NotEq, ast.NotIn))
    on_windows, in_tasks = subjects[0]
    if literals[0] == in_tasks:
        return not negated
    return negated if on_windows.lower().startswith(literals[0]) else None


def survives_missing_file(call: ast.Call, source: Source) -> bool:
    """Reports whether a call only probes a path, or is in a try block that catches the error of a missing file."""
    node: ast.AST = call
    while node in source.parents and not isinstance(node, FUNCTIONS):
        outer = source.parents[node]
        if isinstance(outer, ast.Try) and node in outer.body:
            caught = [ast.unparse(handler.type) if handler.type else "Exception" for handler in outer.handlers]
            if any(map(MISSING_FILE.search, caught)):
                return True
        node = outer
    return bool(PROBE.fullmatch(last_name(call)))


def is_unknown(template: str) -> bool:
    return bool(PLACEHOLDER.fullmatch(template))


def has_name(template: str) -> bool:
    return any(map(str.isalnum, VARIABLE.sub("", template)))


def first_part(template: str) -> str:
    relative = template.replace(SCRIPT_DIR, ".").removeprefix("/in/").removeprefix("/out/")
    return posixpath.normpath(relative).partition("/")[0]


def starts(templates: Iterable[str]) -> set[str]:
    """Returns the names of the variables that templates start with."""
    return {start[0][1:-1] for start in map(PLACEHOLDER.match, templates) if start}


def parent(template: str) -> str:
    if template == SCRIPT_DIR:
        return ".."
    return f"{{parent of {template[1:-1]}}}" if is_unknown(template) else posixpath.normpath(template + "/..")


def joined(separator: str, parts: list[list[str]]) -> list[str]:
    values = [separator.join(choice) for choice in itertools.islice(itertools.product(*parts), MAX_VALUES)]
    return UNKNOWN if any(len(value) > MAX_LENGTH for value in values) else values


def either(*choices: list[str]) -> list[str]:
    """Returns the values of all choices. If one is unknown, it may always be the one that is taken."""
    values = list(dict.fromkeys(itertools.chain(*choices)))
    return values[:MAX_VALUES] if values and not any(map(is_unknown, values)) else UNKNOWN


class Scope:
    """The variables of a module or a function."""

    def __init__(self, source: Source, outer: Scope | None = None) -> None:
        self.source = source
        self.outer = outer
        self.variables: dict[str, list[str]] = {}
        self.results: list[list[str]] = []


class Tracer:
    """Goes through each module and function once. It follows no call: parameters are unknown."""

    def __init__(self, sources: list[Source]) -> None:
        self.read: set[str] = set()
        self.globbed: set[str] = set()
        self.optional: set[str] = set()
        self.removed: set[str] = set()
        self.written: set[str] = set()
        self.created: set[str] = set()
        self.passed: set[str] = set()  # to functions that may do anything with them
        self.given: set[str] = set()  # to the script's own functions
        self.searched: list[str] = []
        self.loose: dict[str, set[str]] = {}  # strings whose use is unknown, with the names around them
        self.defaults: dict[str, set[str]] = {}  # by the name of their option or parameter
        self.literals: set[str] = set()
        self.moves = False

        self._shared: dict[str, list[str]] = {}  # attributes and the globals of all modules, by their last names
        self._results: dict[str, list[str]] = {}  # of functions, by their names
        self._untraced: dict[str, list[tuple[ast.FunctionDef | ast.AsyncFunctionDef, Scope]]] = {}
        self._functions: set[str] = set()  # that are not methods
        self._target = ""  # the names that the current statement assigns to
        self._depth = 0
        for source in sources:
            for node in source.all(ast.FunctionDef):
                if node.name != "open" and [arg.arg for arg in node.args.args[:1]] not in (["self"], ["cls"]):
                    self._functions.add(node.name)
            self._scope = Scope(source)
            self._scope.variables["__file__"] = [posixpath.join(SCRIPT_DIR, posixpath.dirname(source.name), "{}")]
            self.block(source.tree.body)
        while self._untraced:
            self.result_of(next(iter(self._untraced)))

    def paths(self) -> dict[str, object]:
        written = sorted(self.written, key=lambda path: (-len(VARIABLE.sub("", first_part(path))), path))
        beside = {path for path in written if path.startswith(SCRIPT_DIR)}
        others = sorted(path for path in {*self.read, *self.created, *self.loose} if path.startswith(SCRIPT_DIR))
        return {
            "Read": sorted(self.read),
            "Globbed": sorted(self.globbed),
            "Optional": sorted(self.optional - self.removed),
            "Written": sorted(self.written),
            "Unprepared": sorted(path for path in self.written if parent(path) not in self.created),
            "Created": sorted(self.created),
            "Inputs": sorted(starts(self.read)),
            "Outputs": sorted(starts(self.created) | starts(self.written) - starts(self.passed)),
            "Searched": self.searched,
            "Given": sorted(self.given),
            "Loose": {template: " ".join(sorted(names)) for template, names in self.loose.items()},
            "Defaults": {name: sorted(values) for name, values in self.defaults.items() if values},
            "Places": [path for path in written + others if has_name(first_part(path))],
            "Moves": self.moves,
            "Beside": any(self.moves or path in beside for path in written),
            "Current": any(not self.moves and path not in beside for path in written),
            "UnnamedBeside": any(VARIABLE.search(top) and not has_name(top) for top in map(first_part, beside)),
        }

    def mention(self, values: Iterable[str], context: str = "") -> None:
        for template in filter(has_name, values):
            self.loose.setdefault(template, set()).add(context)

    def default(self, name: str, values: Iterable[str]) -> None:
        self.defaults.setdefault(name, set()).update(filter(has_name, values))

    def lookup(self, name: str) -> list[str]:
        scope: Scope | None = self._scope
        while scope and name not in scope.variables:
            scope = scope.outer
        if scope:
            return scope.variables[name]
        return self.attribute(self._scope.source.aliases.get(name, name).rpartition(".")[2])

    def attribute(self, name: str) -> list[str]:
        return self._shared.get(name) or [{"pardir": "..", "sep": "/"}.get(name, f"{{{name}}}")]

    def assign(self, target: ast.AST, values: list[str]) -> None:
        name = last_name(target)
        if not name:
            for item in getattr(target, "elts", ()):
                self.assign(item, UNKNOWN)
            return
        if values == UNKNOWN:
            values = [f"{{{name}}}"]
        if isinstance(target, ast.Name):
            self._scope.variables[name] = values
        if isinstance(target, ast.Attribute) or not self._scope.outer:
            self._shared[name] = values

    def result_of(self, name: str) -> list[str]:
        """Traces the functions with this name if that has not been done, and returns what they return."""
        caller = self._scope, self._target
        for function, outer in self._untraced.pop(name, ()):
            self._scope = Scope(outer.source, outer)
            parameters = [node.arg for node in ast.walk(function.args) if isinstance(node, ast.arg)]
            self._scope.variables = {parameter: [f"{{{parameter}}}"] for parameter in parameters}
            self.block(function.body)
            results = self._scope.results
            self._results[name] = results[0] if len(results) == 1 else either(*results)
            self.mention(itertools.chain(*results), name)
        self._scope, self._target = caller
        return self._results.get(name, UNKNOWN)

    def block(self, body: Iterable[ast.AST]) -> None:
        self._depth += 1
        for node in body if self._depth < MAX_DEPTH else ():
            self._target = ""
            self.statement(node)
        self._depth -= 1

    def statement(self, node: ast.AST) -> None:
        if isinstance(node, FUNCTIONS):
            self.define(node)
        elif isinstance(node, (ast.Assign, ast.AnnAssign)) and node.value:
            for target in node.targets if isinstance(node, ast.Assign) else [node.target]:
                self.assignment(target, node.value)
        elif isinstance(node, ast.AugAssign):
            self.assignment(node.target, ast.BinOp(node.target, node.op, node.value))
        elif isinstance(node, ast.Return) and node.value:
            self._scope.results.append(self.value(node.value))
        elif isinstance(node, ast.If):
            self.branches(node)
        elif isinstance(node, ast.For):
            self.loop(node.target, node.iter)
            self.block(node.body + node.orelse)
        elif isinstance(node, ast.withitem):
            self.value(node.context_expr)
            self.assign(node.optional_vars or node, UNKNOWN)
        elif isinstance(node, ast.expr):
            self.mention(self.value(node))
        elif not (isinstance(node, ast.Expr) and text(node.value)):  # not a docstring
            self.block(ast.iter_child_nodes(node))

    def define(self, function: ast.FunctionDef | ast.AsyncFunctionDef) -> None:
        self._untraced.setdefault(function.name, []).append((function, self._scope))
        self.block(function.decorator_list)
        args = function.args
        defaults = zip(reversed(args.posonlyargs + args.args), reversed(args.defaults))
        for parameter, default in (*defaults, *zip(args.kwonlyargs, args.kw_defaults)):
            values = self.value(default)
            self.mention(values, parameter.arg)
            wrapped = map(text, default.args[:1] if isinstance(default, ast.Call) else ())
            self.default(parameter.arg, [*values, *wrapped])

    def assignment(self, target: ast.expr, value: ast.expr) -> None:
        if isinstance(target, ast.Tuple) and isinstance(value, ast.Tuple) and len(target.elts) == len(value.elts):
            for pair in zip(target.elts, value.elts):
                self.assignment(*pair)
            return
        self._target = last_name(target) or text(getattr(target, "slice", None))
        values = self.value(value)
        self.mention(values, self._target)
        self.assign(target, values)

    def loop(self, target: ast.expr, items: ast.expr) -> None:
        literal = isinstance(items, (ast.List, ast.Tuple, ast.Set))
        values = [self.value(item) for item in getattr(items, "elts", [items])]
        self.mention(itertools.chain(*values))
        self.assign(target, either(*values) if literal else UNKNOWN)

    def branches(self, node: ast.If) -> None:
        outcome = outcome_in_tasks(node.test, self._scope.source)
        if outcome is not None:
            self.block(node.body if outcome else node.orelse)
            return
        self.block([node.test, *node.body])
        first = dict(self._scope.variables) if node.orelse else {}
        self.block(node.orelse)
        for name, values in first.items():
            last = self._scope.variables[name]
            if values is not last and either(values, last) != UNKNOWN:
                self._scope.variables[name] = either(values, last)

    def value(self, node: ast.AST | None) -> list[str]:
        if node is None or self._depth >= MAX_DEPTH:
            return UNKNOWN
        self._depth += 1
        values = self.evaluate(node)
        self._depth -= 1
        return values

    def evaluate(self, node: ast.AST) -> list[str]:
        if isinstance(node, ast.Name):
            return self.lookup(node.id)
        if isinstance(node, ast.Constant):
            return self.string(node.value) if isinstance(node.value, str) else UNKNOWN
        if isinstance(node, ast.Call):
            return self.call(node)
        if isinstance(node, ast.Attribute):
            owner = self.value(node.value)
            return [parent(path) for path in owner] if node.attr == "parent" else self.attribute(node.attr)
        if isinstance(node, ast.Subscript):
            return self.item(node)
        if isinstance(node, ast.BinOp):
            return self.operation(node.op, self.value(node.left), self.value(node.right))
        if isinstance(node, ast.IfExp) and (outcome := outcome_in_tasks(node.test, self._scope.source)) is not None:
            return self.value(node.body if outcome else node.orelse)
        if type(node).__name__ in ("JoinedStr", "TemplateStr"):
            parts = getattr(node, "values", ())
            values = joined("", [[text(p)] if isinstance(p, ast.Constant) else self.value(p.value) for p in parts])
            self.literals.update(value.translate(ESCAPES) for value in values)
            return values
        return self.compound(node)

    def string(self, literal: str) -> list[str]:
        if len(literal) > MAX_LENGTH:
            return UNKNOWN
        self.literals.add(literal.translate(ESCAPES))  # "data\new.csv" was meant as a path
        return UNKNOWN if "\n" in literal else [literal]

    def operation(self, operator: ast.operator, left: list[str], right: list[str]) -> list[str]:
        if isinstance(operator, (ast.Add, ast.Div)):
            return joined("" if isinstance(operator, ast.Add) else "/", [left, right])
        return left if isinstance(operator, ast.Mod) else UNKNOWN

    def item(self, node: ast.Subscript) -> list[str]:
        index = getattr(node.slice, "value", None)
        if isinstance(node.value, ast.Attribute) and node.value.attr == "parents" and isinstance(index, int):
            values = self.value(node.value.value)
            for _ in range(min(index + 1, MAX_DEPTH)):
                values = [parent(path) for path in values]
            return values
        self.value(node.value)
        self.value(node.slice)
        return [f"{{argv{index}}}"] if last_name(node.value) == "argv" and isinstance(index, int) else UNKNOWN

    def compound(self, node: ast.AST) -> list[str]:
        """Goes through the parts of any other expression."""
        for loop in getattr(node, "generators", ()):
            self.loop(loop.target, loop.iter)
        if isinstance(node, ast.Dict):
            for key, item in zip(node.keys, node.values):
                self.mention(self.value(item), text(key))
            return UNKNOWN
        parts = [self.value(part) for part in ast.iter_child_nodes(node) if part._fields]
        chooses = isinstance(node, (ast.IfExp, ast.BoolOp))
        self.mention(itertools.chain(*parts), self._target if chooses else "")
        return either(*parts[1:]) if isinstance(node, ast.IfExp) else UNKNOWN

    def call(self, node: ast.Call) -> list[str]:
        name, function = last_name(node), node.func
        receiver = UNKNOWN if isinstance(function, ast.Name) else self.value(getattr(function, "value", function))
        named = keywords(node)
        arguments = [*node.args, *(named[key] for key in sorted(named, key=lambda key: key not in PATH_KEYWORDS))]
        args = [self.value(argument) for argument in arguments]
        if "default" in named:
            self.default(destination(node) or self._target, args[arguments.index(named["default"])])
        if isinstance(function, ast.Name) and name in self._functions:
            self.passed.update(*args)
            self.given.update(*args)
            self.mention(itertools.chain(*args))
            return self.result_of(name)
        if not args or isinstance(function, ast.Attribute) and self.is_path_method(function, receiver, args[0]):
            args.insert(0, receiver)
        if name == "format":
            self.mention(itertools.chain(*args))
            return receiver
        if name in ("join", "joinpath", "Path", "PurePath"):
            return UNKNOWN if text(getattr(function, "value", None)) else joined("/", args)
        if name in ("str", "fspath", "abspath", "realpath", "normpath", "resolve", "absolute"):
            return args[0]
        if name == "dirname":
            return [parent(path) for path in args[0]]
        if name in ("getcwd", "cwd"):
            return ["."]
        self.use(node, args)
        return self.result_of(name)

    def is_path_method(self, method: ast.Attribute, receiver: list[str], first: list[str]) -> bool:
        """Reports whether a call works on its receiver, as the methods of pathlib.Path do."""
        if method.attr in ("glob", "mkdir"):
            return self._scope.source.full_name(method.value) not in ("glob", "os")
        opens = method.attr == "open" and (has_name(receiver[0]) or bool(WRITE_MODE.fullmatch(first[0])))
        return opens or method.attr in PATH_METHODS

    def use(self, call: ast.Call, args: list[list[str]]) -> None:
        """Records what a call does with its arguments."""
        name, paths, others = last_name(call), args[0], list(itertools.chain(*args[1:]))
        if (
            name == "addsitedir"
            or name in ("append", "insert")
            and last_name(getattr(call.func, "value", None)) == "path"
        ):
            self.searched += args[-1]
        if name in ("listdir", "scandir", "iterdir"):
            self.reads(call, [path + "/*" for path in paths])
        elif name in ("walk", "rglob"):
            for path in paths:
                self.glob(path + "/**")
        elif name in ("glob", "iglob"):
            for pattern in joined("/", args[: len(args) - len(call.keywords)] or args):
                start, deep, _ = pattern.removeprefix("**/").partition("/**")
                self.glob(start + "/**" if deep else start)
                if pattern.startswith("**/"):
                    self.read.update(("*/" + start, "*/*/" + start))
        elif name in ("mkdir", "makedirs"):
            for path in paths:
                self.create(posixpath.normpath(path), name == "makedirs" or "parents" in keywords(call))
        elif WRITER.fullmatch(name) or READER.fullmatch(name) and any(map(WRITE_MODE.fullmatch, others)):
            self.written.update(paths)
            self.mention(others)
        elif READER.fullmatch(name):
            self.reads(call, paths)
        elif name not in ("print", "write", "writerow"):
            if name in ("copy", "copyfile", "move", "rename", "dump") and len(args) == 2:
                self.written.update(filter(has_name, others))
            if name in ("remove", "unlink", "rmtree"):
                self.removed.update(paths)
            self.passed.update(paths, others)
            self.moves |= name == "chdir" and paths == [SCRIPT_DIR]
            gives_default = name in ("add_argument", "get", "getenv", "chdir")
            self.mention(paths + others, " ".join([self._target, *map(text, call.args)]) if gives_default else "")

    def reads(self, call: ast.Call, templates: list[str]) -> None:
        self.read.update(templates)
        if survives_missing_file(call, self._scope.source):
            self.optional.update(templates)

    def glob(self, template: str) -> None:
        self.read.add(template)
        self.globbed.add(template)

    def create(self, path: str, with_parents: bool) -> None:
        self.created.add(path)
        if not with_parents:
            self.written.add(path)
        while with_parents and path.rfind("/") > 0:
            path = path.rpartition("/")[0]
            self.created.add(path)
