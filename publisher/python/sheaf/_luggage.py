"""Collects the functions, values and modules that the tasks of one job need."""

from __future__ import annotations

import collections
import functools
import re
from collections.abc import Callable, Iterable
from importlib.util import MAGIC_NUMBER
from typing import Any

from . import _randomness, _secrets, _source, _stack, _values
from ._environment import PYTHON, Environment, Everything, remedy
from ._errors import Error, TravelWarning, refusal, warn
from ._inventory import Inventory
from ._modules import Home, Modules, Provider
from ._review import Review, describe
from ._travel import SANDBOX_BYTECODE, NeedsFiles, Pickler
from ._unchanged import Witness
from ._views import Views


def what_travels(function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> dict[str, str]:
    """Returns the name and a short description of everything that a call would publish. Nothing is sent."""
    return _stack.smallest(lambda stack: Luggage(stack=stack).list_call(function, args, kwargs))


class Luggage(Inventory):
    def __init__(
        self,
        environment: Environment | None = None,
        provider: Provider | None = None,
        stack: _stack.Stack = frozenset(),
    ) -> None:
        super().__init__(Modules(environment or provider, stack))
        self.environment = environment
        self.needs_native = False  # to read the results of a native job
        self._names_randomness = False
        self.budgets: list[str] = []  # the functions that run for a given time
        self._prepared: set[str] | None = None  # the packages with which the environment was last checked
        self.contents: dict[str, Any] = {}
        self.copies: collections.Counter[int] = collections.Counter()  # of random generators, by their state
        self.difference = ""  # between the versions of libraries here and in the runtime
        self._compared: _stack.Stack = frozenset()
        self._variables = _secrets.Environment()
        self._offsets: dict[bytes, int] = {}
        self._size = 0
        self._warned: set[str] = set()
        self._last: tuple[Witness, str] | None = None  # the function that was packed last, and its text

    def may_draw(self) -> bool:
        """Reports whether calls may use random numbers. Only numpy and most standard modules do so in plain sight."""
        modules = self.modules
        libraries = modules.installed | modules.mentioned | modules.reimported | modules.elsewhere()
        standard = modules.imported & {"random", "statistics", "tempfile", "uuid"}
        return self._names_randomness or bool(libraries - {"numpy", "sheaf"} or standard or modules.files)

    def add_function(self, function: Callable[..., Any]) -> str:
        """Packs a function. Values added after it refer to its objects, so that `x is DEFAULT` holds in a task."""
        witness = Witness(function, self.modules)
        if self._last and self._last[0].matches(witness):
            return self._last[1]
        self._function_memo, self._last = {}, None
        pickler = self._pack(name_of(function), function, is_function=True)
        if generator := pickler.review.repeating_generator():
            raise refusal(
                f"each call would get a copy of the random generator in {generator}, and so draw the same numbers; "
                + _randomness.REMEDY
            )
        self._report(pickler.review, uses=2)  # even a single call fails to advance the generator here
        self._function_at, self._function_memo = self._store(pickler), pickler.objects()
        self._last = witness, f"<{name_of(function)} at {self._function_at}>"
        return self._last[1]

    def add(self, name: str, value: Any, uses: int = 1) -> str:
        """Packs a value for `uses` tasks, and returns the text by which `_call.load` finds it."""
        text = _values.spell(value)
        if text is not None and (not isinstance(value, (str, tuple, list, dict)) or _values.NUMBERS.fullmatch(text)):
            self.contents[name] = value
            return text
        pickler = self._pack(name, value)
        self._report(pickler.review, uses)
        return f"<{name_of(value)} at {self._store(pickler)}>" if text is None or pickler.shares else text

    def list_call(self, function: Callable[..., Any], args: Iterable[Any], kwargs: dict[str, Any]) -> dict[str, str]:
        self.add_function(function)
        for name, value in {**{f"argument {n}": arg for n, arg in enumerate(args, 1)}, **kwargs}.items():
            self.add(name, value)
        self.check_versions()
        return {
            **{name: describe(value) for name, value in self.contents.items()},
            **dict.fromkeys(sorted(self.modules.installed), "installed package"),
            **dict.fromkeys(sorted(self.modules.mentioned), "library of the runtime"),
            **dict.fromkeys(sorted(self.modules.files), "whole file"),
        }

    def admit(self, name: str, value: Any) -> None:
        """Lets results be instances of the classes in a value that travels as a result does."""
        self._report(self._pack(name, value).review, uses=1)

    def check_versions(self) -> None:
        """Warns if the runtime's libraries are not those installed here. Call it once the job lacks none of them."""
        used = frozenset(self.modules.mentioned)
        if used != self._compared:
            self.difference = _stack.difference(used)
            self._warn(filter(None, [self.difference]))
            self._compared = used

    def pickles(self) -> bytes:
        return b"".join(self._offsets)

    def runs_natively(self) -> bool:
        """Chooses between the environment and WebAssembly, once everything is packed."""
        if not self.environment:
            return False
        standard = {name for name in self.modules.imported - {"sheaf"} if self.modules.home(name) is Home.SANDBOX}
        imports = standard | (self.names & {"numpy"})
        native = self._needs(self.environment) or self.environment.needed_for(imports, self.names)
        if native:
            self._prepare(self.environment)
        return native

    def _needs(self, environment: Environment) -> bool:
        """Reports whether it is already certain that WebAssembly cannot run the calls."""
        modules = self.modules
        unfit = self.needs_native or (self.bytecode and MAGIC_NUMBER != SANDBOX_BYTECODE)
        return bool(unfit or modules.installed) or any(map(environment.has, modules.elsewhere()))

    def _prepare(self, environment: Environment) -> None:
        """Checks the environment against what has been packed."""
        if self.bytecode and environment.python != PYTHON:
            raise refusal(_source.MISSING.format(self.bytecode[0]))
        used = self.modules.installed | (self.names & {"numpy"})
        if used != self._prepared:
            missing = list(filter(environment.lacks_dependencies, self.modules.carried()))
            missing += ["numpy"] if "numpy" in used and not environment.has("numpy") else []
            if missing:
                raise refusal(f"the environment has no {', '.join(missing)}; {remedy(missing, environment)}")
            self._warn(environment.differences(used))
            environment.confirm()
            environment.confirm_carried(self.modules.carried())
            self._prepared = used

    def _pack(self, name: str, value: Any, is_function: bool = False) -> Pickler:
        try:
            pickler = self._pickle(name, value, is_function)
        except Error as error:
            self._check_built()
            advice = self._remedy(name, value, str(error))
            if not advice:
                raise
            raise refusal(f"{error}{advice}") from None
        self._check_built()
        if pickler.review.failing_imports:
            advice = self._remedy(name, value, "")
            pickler.review.notes += [note + advice for note in pickler.review.failing_imports]
        return pickler

    def _check_built(self) -> None:
        """Raises a failure to build the environment as it is. The pickler would blame the value that it had reached."""
        if self.environment and self.environment.failure:
            raise self.environment.failure from None

    def _remedy(self, name: str, value: Any, refused: str) -> str:
        """Names all the packages that a value lacks, unless they would not change why it was refused."""
        trial = Luggage(provider=Everything())
        try:
            numpy = trial._pickle(name, value, False).review.names & {"numpy"}
        except Error as error:
            if str(error) == refused:
                return ""
            numpy = set()
        missing = {
            top for top in trial.modules.installed | numpy if not (self.environment and self.environment.has(top))
        }
        return f"; {remedy(missing, self.environment)}" if missing else ""

    def _pickle(self, name: str, value: Any, is_function: bool) -> Pickler:
        notes: list[str] = []
        views = Views()
        while True:  # each repetition has one package fewer to fail on, or is the one that links views
            pickler = Pickler(self, Review(self._variables), views, is_function)
            try:
                pickler.pack(name, value)
            except NeedsFiles as failure:
                views = Views()
                before = set(self.modules.reimported)
                self.modules.need(failure.package)
                packages = ", ".join(sorted(self.modules.reimported - before))
                notes.append(
                    f"{failure}. Tasks import {packages} from the files instead, which are sent whole, "
                    "and do not see the values or code loaded here"
                )
            else:
                if not views.link():
                    pickler.review.notes += notes + views.notes
                    return pickler

    def _store(self, pickler: Pickler) -> int:
        data = pickler.out.getvalue()
        if data not in self._offsets:
            self._offsets[data] = self._size
            self._size += len(data)
        return self._offsets[data]

    def _report(self, review: Review, uses: int) -> None:
        for file, source in self.modules.files.items():
            if file not in self.contents:
                review.source(file, source.decode(errors="replace"))
                review.values[file] = source
        for state, name in review.generators.items():
            self.copies[state] += uses
            if self.copies[state] > 1:
                review.notes.append(
                    f"tasks get copies of the random generator in {name}, so they draw the same numbers; "
                    + _randomness.REMEDY
                )
        self._warn(review.warnings())
        self.contents.update(review.values)
        self.names |= review.names
        self._names_randomness |= review.names_randomness()
        self.budgets += review.budgets
        if self.environment and self._needs(self.environment):
            self._prepare(self.environment)  # now, because submit() starts its job in another thread

    def _warn(self, texts: Iterable[str]) -> None:
        for text in texts:
            if text not in self._warned:
                warn(text, TravelWarning)
                self._warned.add(text)


def name_of(value: Any) -> str:
    while isinstance(value, functools.partial):
        value = value.func
    name = getattr(value, "__name__", None) if callable(value) else None
    return re.sub(r"\W", "", name or type(value).__name__)[:40]
