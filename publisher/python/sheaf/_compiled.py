"""Pickles the values and settings of compiled packages, where their own pickles would mislead."""

from __future__ import annotations

import contextlib
import operator
import re
import sys
from collections.abc import Collection, Iterator
from types import FunctionType
from typing import Any

from . import _jit, _portable, _rebuild, _stack, _torch, _values
from ._errors import CannotTravel
from ._inventory import Inventory
from ._modules import Home
from ._review import Review
from ._stand_ins import Call

Reduced = tuple[Any, ...]

HEADER = ("__name__", "__qualname__", "__module__", "__defaults__")  # what numba reads when it wraps a function
COMPILED_FUNCTIONS = ("ufunc", "cython_function_or_method", "fused_cython_function")
TORCH_DRAWS = re.compile(
    r"rand\w*|normal_?|uniform_|bernoulli_?|multinomial|r?sample|dropout|Linear|Conv\dd|DataLoader"
)


class Compiled:
    def __init__(self, inventory: Inventory, review: Review) -> None:
        self.inventory, self.modules, self.review = inventory, inventory.modules, review

    def reduce(self, obj: Any) -> Reduced | None:
        top = str(type(obj).__module__).partition(".")[0]
        if not self.modules.environment:
            return self.without_numba(obj) or self.for_runtime(obj, top)
        if isinstance(obj, FunctionType):
            return None
        exported = self.exported(obj) if callable(obj) and not isinstance(obj, type) else None
        if exported or top not in ("numba", "pandas", "sklearn", "torch") or not self.modules.provided(top):
            return exported
        self.modules.need(top)
        reduced: Reduced | None = getattr(self, top)(obj)
        return reduced

    def for_runtime(self, obj: Any, top: str) -> Reduced | None:
        """Is like `reduce`, for WebAssembly."""
        if isinstance(obj, (type, FunctionType)):
            return None
        exported = self.exported(obj) if callable(obj) else None
        if exported or not self.modules.stack:
            return exported
        if not self.modules.provided(top):
            return _portable.tree(obj)  # the user's subclass
        self.modules.need(top)
        portable = _portable.reduce(obj, top)
        if top == "sklearn":
            return self.sklearn(obj) or portable
        return portable or (self.pandas(obj) if top == "pandas" else None)

    def moved(self, obj: Any) -> Reduced | None:
        """Finds a function or class that the runtime's version of its library may keep in another private module."""
        top = str(obj.__module__).partition(".")[0]
        if self.modules.built_in(top) and obj.__qualname__.isidentifier() and _stack.other_version(top):
            return _rebuild.nearest, (obj.__module__, obj.__qualname__)
        return None

    def without_numba(self, obj: Any) -> Reduced | None:
        """Rebuilds numba's objects with the runtime's stand-in, which runs the plain functions."""
        home = (obj if isinstance(obj, (type, FunctionType)) else type(obj)).__module__
        if not self.modules.stands_in(str(home)) and not self.modules.stands_in(str(type(obj).__module__)):
            return None
        self.modules.need("numba")
        numba, kind = sys.modules["numba"], type(obj).__name__
        if kind in ("CPUDispatcher", "DUFunc"):
            dispatcher, is_fixed = (obj._dispatcher, obj._frozen) if kind == "DUFunc" else (obj, not obj._can_compile)
            self.note_stale_globals(dispatcher)
            signatures = [_spelled(result.signature) for result in dispatcher.overloads.values() if is_fixed]
            decorator = "vectorize" if kind == "DUFunc" else "njit"
            return _rebuild.decorated, (self.inventory.number(obj), decorator, signatures, dispatcher.py_func)
        name = str(getattr(obj, "__name__", obj))
        if vars(numba).get(name) is obj:
            return getattr, (numba, name)
        raise CannotTravel(f"numba's {obj.__name__ if kind in ('type', 'function') else kind} needs native code")

    def exported(self, obj: Any) -> Reduced | None:
        """Finds a compiled function in its package. Some ufuncs do not know their module."""
        name, homes = getattr(obj, "__name__", None), [getattr(obj, "__module__", None)]
        if homes == [None] and type(obj).__name__ == "ufunc":
            homes = ["numpy", "scipy.special", *sorted(sys.modules)]
        for home in homes if isinstance(name, str) else ():
            if isinstance(home, str) and getattr(sys.modules.get(home), "__dict__", {}).get(name) is obj:
                if self.modules.home(home) is Home.SANDBOX:
                    return None
                if type(obj).__name__ in COMPILED_FUNCTIONS:
                    self.modules.include([home.partition(".")[0]])
                if self.modules.provided(home):
                    return getattr, (sys.modules[home], name)
        return None

    def numba(self, obj: Any) -> Reduced | None:
        """numba's pickles contain random IDs and paths, and would hide the function's code from the review."""
        kind = type(obj).__name__
        if kind in ("CPUDispatcher", "UFuncDispatcher"):
            self.note_stale_globals(obj)
        if kind == "CPUDispatcher":
            header = {name: getattr(obj.py_func, name) for name in HEADER}
            options = {"locals": dict(obj.locals), "targetoptions": dict(obj.targetoptions)}
            signatures = [] if obj._can_compile else [result.signature for result in obj.overloads.values()]
            return _jit.dispatcher, (self.inventory.number(obj), obj.py_func, header, options, signatures)
        if kind in ("DUFunc", "GUFunc", "UFuncDispatcher"):
            states = obj._reduce_states()
            return _jit.ufunc, (type(obj), {**states, "cache": False} if "cache" in states else states)
        if kind == "JitClassType":
            return _jit.jitclass, (obj.__base__, list(obj.class_type.struct.items()))
        if kind == "CFunc" or type(obj).__module__.startswith(("numba.typed.", "numba.experimental.jitclass.boxing")):
            raise CannotTravel(f"numba keeps a {kind} in native memory; create it inside the function")
        return None

    def note_stale_globals(self, dispatcher: Any) -> None:
        for name in sorted(set(_stale_globals(dispatcher))):
            self.review.notes.append(
                f"numba compiled {dispatcher.py_func.__name__} here with an earlier value of {name}, but tasks use the "
                "present one; define the function again, or pass the value as an argument"
            )

    def pandas(self, obj: Any) -> Reduced | None:
        pandas = sys.modules["pandas"]
        if type(obj) in (pandas.DataFrame, pandas.Series):
            obj = obj.copy()  # frames that share memory until one is written to must not become views
        elif not isinstance(obj, (pandas.Timestamp, pandas.Timedelta)) and obj is not pandas.NaT:
            return (getattr, (pandas, "NA")) if obj is pandas.NA else None
        return tuple(obj.__reduce_ex__(4))

    def sklearn(self, obj: Any) -> Reduced | None:
        state = getattr(obj, "__dict__", {})
        if state.get("random_state", 0) is None and state.get("shuffle", True):
            self.review.draws.add("numpy.random")
        if type(obj).__name__ != "_FuncWrapper":
            return None
        # It copies all warning filters, including those of packages that have nothing to do with the call.
        filters = [entry for entry in state.get("warning_filters", ()) if self.may_issue(entry[2])]
        config = Call(_rebuild.sklearn_config, (state.get("config", {}),))
        return type(obj), (obj.function,), {"config": config, "warning_filters": filters}

    def may_issue(self, category: Any) -> bool:
        if isinstance(category, tuple):
            return all(map(self.may_issue, category))
        return category.__module__.partition(".")[0] in ("builtins", "numpy", "scipy", "sklearn", "__main__")

    def torch(self, obj: Any) -> Reduced | None:
        torch = sys.modules["torch"]
        if obj is torch.default_generator:
            return getattr, (torch, "default_generator")
        if isinstance(obj, torch.optim.Optimizer):  # its own pickle omits hooks, and the attributes of subclasses
            state = {name: value for name, value in vars(obj).items() if name != "step"}  # a scheduler's wrapper
            return (*obj.__reduce_ex__(4)[:2], state)
        if isinstance(obj, (torch.jit.ScriptFunction, torch.jit.ScriptModule)):
            raise CannotTravel("it is compiled with TorchScript; use the original function or model")
        if not _torch.is_dense(obj):
            return None
        if obj.grad_fn:
            self.review.notes.append("a tensor reaches tasks without its autograd history; detach() it first")
        return _torch.build, (_torch.parts(obj),), vars(obj) or None, None, None, _rebuild.fill

    def settings(self) -> dict[str, Any]:
        """Returns the libraries' process-wide settings, and notes whose global generators the code may use."""
        used, names = (self.modules.installed | self.modules.mentioned) & sys.modules.keys(), self.review.names
        if "torch" in used and "manual_seed" not in names and any(map(TORCH_DRAWS.fullmatch, names)):
            self.review.draws.add("torch")
        for library, methods in {"pandas": {"sample"}, "scipy": {"rvs"}, "sklearn": {"fit"}}.items():
            if library in used and methods & names and "random_state" not in self.review.keywords:
                self.review.draws.update({"numpy.random"} & sys.modules.keys())
        calls = list(_setters(used))
        if not self.modules.environment:
            calls = [call for call in calls if call[2][:1] != ("mode.string_storage",)]  # tasks have no pyarrow
        return {"library settings": calls} if calls else {}


def _setters(used: Collection[str]) -> Iterator[tuple[str, str, tuple[Any, ...], dict[str, Any]]]:
    """Yields the module, function and arguments that restore each setting."""
    if "torch" in used:
        torch = sys.modules["torch"]
        yield "torch", "set_default_dtype", (torch.get_default_dtype(),), {}
        yield "torch", "set_grad_enabled", (torch.is_grad_enabled(),), {}
    if "sklearn" in used:
        config = sys.modules["sklearn"].get_config()
        if config.get("transform_output", "default") != "default" or config.get("enable_metadata_routing"):
            yield "sklearn", "set_config", (), config
    if "pandas" in used:
        config = sys.modules["pandas._config.config"]
        for key, option in config._registered_options.items():
            if key not in config._deprecated_options and config.get_option(key) != option.defval:
                yield "pandas", "set_option", (key, config.get_option(key)), {}


def _spelled(signature: Any) -> str:
    """Writes a signature for numba's stand-in, which converts only numbers."""
    names = (re.sub(r"^bool$", "boolean", str(kind)) for kind in (signature.return_type, *signature.args))
    result, *args = (name if re.fullmatch(r"boolean|[a-z]+\d+", name) else "none" for name in names)
    return f"{result}({', '.join(args)})"


def _stale_globals(dispatcher: Any) -> Iterator[str]:
    """Yields the outer variables that have been assigned since numba froze them into machine code."""
    f = dispatcher.py_func
    scope = f.__globals__ | {
        name: cell.cell_contents for name, cell in zip(f.__code__.co_freevars, f.__closure__ or ())
    }
    for result in dispatcher.overloads.values():
        for block in getattr(result.type_annotation, "blocks", {}).values():  # code from numba's cache has none
            for read in (getattr(statement, "value", None) for statement in block.body):
                is_outer = type(read).__name__ in ("Global", "FreeVar")
                if is_outer and read and scope.get(read.name, read.value) is not read.value:
                    with contextlib.suppress(TypeError):
                        texts = (_values.dumps(value, {}) for value in (scope[read.name], read.value))
                        yield from [read.name] if operator.ne(*texts) else ()
