"""Writes the job file for a function, script or program, and for its parameters."""

from __future__ import annotations

import collections
import csv
import inspect
import itertools
import json
import math
import operator
import os
import re
import shutil
import tempfile
import weakref
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, Union

from . import _call, _installed, _stack, _values
from ._environment import Environment, long_form
from ._errors import refusal
from ._luggage import Luggage, name_of
from ._parameters import MAX_TASKS, numpy_type, repeated, snapshot
from ._program import OWN_TABLE

Program = Union[Callable[..., Any], str, "os.PathLike[str]"]

MAIN = "import sheaf._task\n\n\ndef steps():\n    yield from sheaf._task.{}()\n"
NATIVE_MAIN = 'import sheaf._native\n\nif __name__ == "__main__":\n    sheaf._native.{}()\n'
INIT = b"from ._task import enough, report\n"  # of this package in the sandbox
IN_SANDBOX = (
    "_ambient.py",
    "_batch.py",
    "_call.py",
    "_checks.py",
    "_decoder.py",
    "_inert.py",
    "_pandas.py",
    "_rebuild.py",
    "_records.py",
    "_scipy.py",
    "_steps.py",
    "_task.py",
    "_values.py",
    "_written.py",
)
IN_WEBASSEMBLY = ("_packed.py",)
IN_ENVIRONMENT = ("_forked.py", "_jit.py", "_leftovers.py", "_libc.py", "_native.py", "_torch.py")
MAX_AXES, MAX_AXIS, MAX_GRID_BYTES = 16, 4096, 64 << 10  # of a grid in a job file


class Job:
    """A program with its parameters: all combinations of them, or else row by row."""

    def __init__(
        self,
        program: Program,
        names: Iterable[str],
        environment: Environment | None,
        *,
        grid: bool,
        earlier: Iterable[str] = (),
        stack: _stack.Stack = frozenset(),
        split: bool = False,
    ) -> None:
        """`earlier` are the parameters that get other jobs' results, by `link` or `carry`. A `split` job has none."""
        self.grid = grid
        self._splits = split
        self.luggage = Luggage(environment, stack=stack)
        self.native = False
        self.values: dict[str, list[Any]] = {name: [] for name in names}
        self._texts: dict[str, list[str]] = {name: [] for name in self.values}
        self.after: dict[str, str] = {}  # the ids of the jobs that it waits for
        self._paths = dict.fromkeys(earlier, "")  # where tasks find those parameters
        self._carried: list[str] = []
        self._dtypes: dict[str, str] = {}  # of the parameters that are numpy's numbers
        self.shared = 0  # the number of tasks, once a cluster has the job with its calls packed
        self._chunksize: dict[str, int] = {}
        self.inputs: list[str] = []  # the user's files that the job reads
        if not self.values and not self._paths and not split:
            raise TypeError("no parameters given; pass at least one, as in map(simulate, seed=range(100))")
        self._function, self._file, self._classes = "", "", ""
        if callable(program):
            self.name = name_of(program)
            self._check(program)
            self._function = self.luggage.add_function(program)
        elif self._paths:
            raise TypeError("only functions can take other jobs' results; for a script, use 'after:' in a job file")
        elif isinstance(program, (str, os.PathLike)):
            self.name, self._file = Path(program).stem, os.path.abspath(program)
            os.stat(self._file)
        else:
            raise TypeError(f"expected a function or the path of a script or .wasm file, got {program!r:.60}")
        self.folder = Path(tempfile.mkdtemp(prefix="sheaf-"))
        self.remove_folder = weakref.finalize(self, shutil.rmtree, self.folder, ignore_errors=True)

    def _check(self, function: Callable[..., Any]) -> None:
        check_call(function, (), [*self.values, *self._paths])

    def set_chunksize(self, size: int | None) -> None:
        if size is not None:
            if operator.index(size) < 1:
                raise ValueError("chunksize must be at least 1")
            self._chunksize = {"chunksize": int(size)}

    def link(self, name: str, id: str, inside: str, classes: Mapping[str, type]) -> None:
        """Gives a parameter the result of a job in the same cluster: a file inside of it, or with "" all tasks'."""
        folder = name.lstrip("-")  # the cluster's sentences call the job so
        if not re.fullmatch(r"[a-z][a-z0-9_]{3,40}", folder) or folder == "previous" or folder in self.after:
            folder = f"earlier-{len(self.after) + 1}"
        self.after[folder], self._paths[name] = id, f"{_call.RESULTS}{folder}/{inside}"
        self.luggage.classes.update({**classes, **self.luggage.classes})

    def carry(self, name: str, value: Any) -> None:
        """Gives a parameter a value that is at hand, in the form of a result."""
        self.luggage.admit(name, value)
        text = _values.dumps(value, self.luggage.classes)
        self.luggage.modules.include(top for top in ("pandas", "scipy") if f'{{"${top}": ' in text)
        file = self._save(f"sheaf-given-{len(self._carried) + 1}.json", text.encode())
        self._carried.append(file)
        self._paths[name] = "/in/" + file

    def add(self, columns: Mapping[str, list[Any]]) -> None:
        """Gives each parameter its values: all of them, or none if one cannot travel."""
        tasks = self._count(map(len, columns.values()))
        self._check_room(tasks)
        self.luggage.repeated = repeated(columns.values())
        texts = {name: self._spell(name, values, tasks // len(values)) for name, values in columns.items()}
        for name, values in columns.items():
            kept = {key: snapshot(value) for key, value in {id(value): value for value in values}.items()}
            self.values[name] += [kept[id(value)] for value in values]
            self._texts[name] += texts[name]

    def add_calls(self, function: Callable[..., Any], args: list[tuple[Any, ...]], kwargs: dict[str, Any]) -> None:
        """Adds a row for each tuple of arguments to a job of `_task.apply`, or none if one cannot travel."""
        count = len(args)
        self._check_room(count)
        columns: dict[str, tuple[list[Any], list[str]]] = {
            "function": ([function] * count, [self.luggage.add_function(function)] * count),
            "args": (args, self._spell("args", args, 1)),
            "kwargs": ([kwargs] * count, [self.luggage.add("kwargs", kwargs, count) if kwargs else "{}"] * count),
        }
        self.luggage.check_versions()  # now, because submit() writes its job in another thread
        for name, (values, texts) in columns.items():
            self.values[name] += values
            self._texts[name] += texts

    def _check_room(self, more: int) -> None:
        if self.tasks + more > MAX_TASKS:
            raise ValueError(f"a table is limited to {MAX_TASKS:,} rows; use fewer, larger tasks")

    def keep(self, wanted: list[bool]) -> None:
        """Drops the rows that are not wanted."""
        for column in (*self.values.values(), *self._texts.values()):
            column[:] = itertools.compress(column, wanted)

    def _spell(self, name: str, values: list[Any], repeats: int) -> list[str]:
        """Returns the text for each value, which `repeats` tasks get."""
        if not self._function:
            return [str(_values.plain(value)) for value in values]
        dtype = numpy_type(values, self.luggage.names)
        if dtype:
            self._dtypes[name] = dtype
        uses = collections.Counter(map(id, values))
        distinct = {id(value): value if dtype is None else _values.plain(value) for value in values}
        texts = {
            key: self.luggage.add(name_of(value) if callable(value) else name, value, uses[key] * repeats)
            for key, value in distinct.items()
        }
        return [texts[id(value)] for value in values]

    def _count(self, lengths: Iterable[int]) -> int:
        return math.prod(lengths) if self.grid else min(lengths)

    @property
    def tasks(self) -> int:
        """It is 0 for a job that is split, since only planning can tell."""
        return 0 if self._splits else self._count(map(len, self.values.values()))

    def parameters(self, index: int) -> dict[str, Any]:
        """The user's own objects that a task got. In a grid, the last parameter varies fastest."""
        places = {}
        for name, values in reversed(self.values.items()):
            index, places[name] = divmod(index, len(values)) if self.grid else (index, index)
        return {name: values[places[name]] for name, values in self.values.items()}

    def column(self, name: str) -> str:
        """What the job file calls a parameter: Python allows more names."""
        if name not in self.values or (name != "index" and re.fullmatch(r"[A-Za-z]\w*", name, re.ASCII)):
            return name
        return f"parameter_{list(self.values).index(name) + 1}"

    def write(self, options: Mapping[str, Any]) -> str:
        """Writes the job file with these other keys, and returns its path."""
        self.inputs = [self._file, *(item["file"] for item in options.get("inputs", ()))]
        environment = self.luggage.environment
        self.luggage.check_versions()
        self.native = bool(self._function) and self.luggage.runs_natively()
        if self.luggage.budgets and not (self.native and "SHEAF_CLOCK_STEP" in (options.get("env") or ())):
            raise refusal(
                f"{self.luggage.budgets[0]} ends a loop by elapsed time, but a task has no real clock; "
                "count iterations instead"
            )
        own = ("requirements", "native", *(["publish"] if environment else []))
        keys = self._keys({key: value for key, value in options.items() if key not in own})
        if environment and self._file:
            environment.confirm(self._write({**keys, **environment.keys(native=False)}))
        if environment and (self._file or self.native):
            keys.update(environment.keys(self.native))
        return self._write(keys)

    def _main(self, file: str, entry: str) -> str:
        """The script imports the libraries that the pickles need, so that the job is refused without their runtime."""
        needed = _imports(self.luggage.modules.stack & self.luggage.modules.installed)
        return self._save(file, needed + (NATIVE_MAIN if self.native else MAIN).format(entry).encode())

    def _write(self, keys: Mapping[str, Any]) -> str:
        text = json.dumps(keys, indent=1, ensure_ascii=False, default=os.fspath)  # JSON is YAML
        return str(self.folder / self._save("job.yaml", text.encode()))

    def _keys(self, options: Mapping[str, Any]) -> dict[str, Any]:
        args = [f"{{{self.column(name)}}}" for name in self.values]
        if "split" in options and (self._function or self.values):
            raise TypeError("split applies only to a script or program without parameters; give a function its items")
        keys = {
            "name": self.name,
            "program": self._file,
            "args": args,
            **options,
            **self._chunksize,
        }
        if not self._splits:
            keys["split"] = options.get("split") or self._split()
        if self._function:
            keys["program"] = self._main("__main__.py", "run")
            keys["args"] = [self._function, *(f"{name}={arg}" for name, arg in zip(self.values, args))]
            keys["args"] += [f"--dtype-{name}={dtype}" for name, dtype in self._dtypes.items()]
            keys["args"] += self._given(self._paths)
            keys["args"] += [f"--on-error={self.luggage.difference}"] if self.luggage.difference else []
            self._pack(keys)
            pickles = self._save(_call.PICKLES, self.luggage.pickles())
            keys["inputs"] = [*keys.get("inputs", ()), pickles, *self._carried]
            keys["packages"] = [*keys.get("packages", ()), *self._packages()]
        elif "chunksize" in keys and not self._splits:
            raise TypeError("chunksize applies only to functions and to split; otherwise each run is a task")
        if self.after:
            keys["after"] = self.after
        else:
            keys.pop("partial", None)  # it is refused where there is nothing to wait for
        return keys

    def _pack(self, keys: dict[str, Any]) -> None:
        """Lets calls share tasks. Their random numbers then cannot come from the task's seed."""
        keys["args"] += [f"--seed={keys['seed']}", "--libraries=" + ",".join(sorted(self.luggage.modules.installed))]
        keys["args"] += [] if reuses(keys) else ["--row={index}"]
        keys["args"] += ["--scattered=1"]  # a referee may put any calls into one task
        uses_pid = self.native and "getpid" in self.luggage.names  # a forked call's ID depends on the packing
        keys["chunksize"] = 1 if self.after or uses_pid else keys.get("chunksize", "auto")

    def _given(self, names: Iterable[str]) -> list[str]:
        """The arguments that name results, and the classes that those may be instances of."""
        args = [f"{name}={self._paths[name]}" for name in names]
        if args and self.luggage.classes:
            classes = dict(sorted(self.luggage.classes.items()))
            self._classes = self._classes or self.luggage.add("classes", classes)  # once, before the pickles are saved
            args.append("--classes=" + self._classes)
        return args

    def _split(self) -> dict[str, Any]:
        if not self.values:
            return {"range": {"to": 1, "step": 1}}
        texts = {self.column(name): values for name, values in self._texts.items()}
        size = sum(len(text.encode()) for values in texts.values() for text in values)
        if (
            self.grid
            and len(texts) <= MAX_AXES
            and max(map(len, texts.values())) <= MAX_AXIS
            and size <= MAX_GRID_BYTES
        ):
            return {"grid": texts}
        table = OWN_TABLE if self._function else "parameters.csv"
        with open(self.folder / table, "w", newline="", encoding="utf-8") as file:
            writer = csv.writer(file, quoting=csv.QUOTE_ALL)
            writer.writerow(texts)
            writer.writerows(itertools.product(*texts.values()) if self.grid else zip(*texts.values()))
        return {"table": table}

    def _packages(self) -> list[str]:
        names = (*IN_SANDBOX, *(IN_ENVIRONMENT if self.native else IN_WEBASSEMBLY))
        files = {f"sheaf/{name}": Path(__file__).with_name(name).read_bytes() for name in names}
        files.update({"sheaf/__init__.py": INIT, **self.luggage.modules.files})
        wanted = self.luggage.modules.stack | self.luggage.modules.elsewhere()
        if wanted and not self.native:  # nothing runs this file, but `sheaf` prefers a runtime that has its imports
            files["_sheaf_wanted.py"] = _imports(wanted)
        for name, source in files.items():
            self._save("own-modules/" + name, source)
        own = sorted({"own-modules/" + name.partition("/")[0] for name in files})
        # A name brings its dependencies. But an environment, or a name that no installer knows, would go to an index.
        carried = [
            entry
            for module, place in self.luggage.modules.carried().items()
            for entry in (not self.native and _installed.owners(module, place)) or [str(place)]
        ]
        return own + list(dict.fromkeys(carried))

    def _save(self, name: str, content: bytes) -> str:
        (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / name).write_bytes(content)
        return name


def _imports(modules: Iterable[str]) -> bytes:
    return "".join(f"import {module}\n" for module in sorted(modules) if module.isidentifier()).encode()


def reuses(options: Mapping[str, Any]) -> bool:
    return str(options.get("reuse")).lower() in ("true", "yes", "on", "1")


def accepts(program: Program, name: str) -> bool:
    """Reports whether a program can take a parameter of that name."""
    try:
        return not callable(program) or bool(inspect.signature(program).bind_partial(**{name: None}))
    except (TypeError, ValueError):
        return False


def check_call(function: Callable[..., Any], leading: Sequence[str], names: Sequence[str]) -> None:
    """Tells of a misspelt parameter once, before a thousand tasks do. The leading ones are given by position."""
    try:
        inspect.signature(function, follow_wrapped=False).bind(*leading, **dict.fromkeys(names))
    except TypeError as error:
        given = ", ".join([*leading, *names])
        raise TypeError(f"{name_of(function)}() cannot be called with {given}: {error}") from None
    except ValueError:
        pass  # a built-in function that does not tell its signature


def anchored(options: Mapping[str, Any]) -> dict[str, Any]:
    """Keys of a job file with absolute paths, as the file is written elsewhere."""
    out = {}
    for key, value in options.items():
        if key in ("inputs", "packages", "publish", "models") and isinstance(value, (str, os.PathLike)):
            value = [value]
        if key == "inputs":
            value = [_input(item) for item in value]
        elif key == "packages":
            value = [_package(os.fspath(item)) for item in value]
        elif key == "models":
            value = [os.path.abspath(item) if os.path.isfile(item) else item for item in value]
        elif key == "requirements" and value is not None:
            value = long_form(value)
        elif key in ("check", "compare", "reduce") and isinstance(value, Mapping):
            value = anchored(value)
        elif key in ("out", "program", "proof", "runtime", "gather"):
            value = os.path.abspath(value)
        elif key == "split":
            value = _input(value)
        out[key] = value
    return out


def _package(name: str) -> str:
    return os.path.abspath(name) if "/" in name or os.path.exists(name) or os.path.exists(name + ".py") else name


def _input(item: Any) -> dict[str, str]:
    given = dict(item) if isinstance(item, Mapping) else {"file": item}
    file = Path(given["file"])
    name = file.name if file.is_absolute() or ".." in file.parts else file.as_posix()
    return {"path": name, **given, "file": os.path.abspath(file)}
