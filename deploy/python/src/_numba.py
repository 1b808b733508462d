"""Stands in for numba. Decorated functions run as plain Python, but with numba's arithmetic and random numbers."""

import builtins
import sys
from collections.abc import Callable
from functools import partial, wraps
from types import FunctionType, ModuleType
from typing import Any, NoReturn, Self

import numpy as np
from _numba_arithmetic import marked
from _numba_builtins import BUILTINS
from _numba_variables import declare, enter, entered, leave, suspended

Function = Callable[..., Any]

REMEDY = "numba does not compile in WebAssembly. Run the job with --requirements."
NUMBERS = """int8 int16 int32 int64 uint8 uint16 uint32 uint64 intc intp uintp int_ uint float32 float64 double complex64
    complex128 bool_ b1 i1 i2 i4 i8 u1 u2 u4 u8 f4 f8 c8 c16"""
OTHER_TYPES = "void none optional unicode_type string Array Tuple UniTuple ListType DictType"
CO_GENERATOR = 0x20  # inspect is slow to import


class Type:
    """A type in a signature. Only a number has a dtype."""

    def __init__(self, name: str = "") -> None:
        self.dtype = np.dtype(name) if name else None

    def __getitem__(self, axes: object) -> "Type":
        return Type()

    def __call__(self, *args: Any, **_: object) -> Any:
        if all(isinstance(arg, Type) for arg in args):
            return Signature(self, args)
        return Type() if self.dtype is None else np.asarray(args[0]).astype(self.dtype)[()]

    def cast(self, value: Any) -> Any:
        return value if self.dtype is None else self(value)

    def convert(self, value: Any) -> Any:
        """Casts an item of a typed container, which Python's code sees as a Python number."""
        return value if self.dtype is None else self(value).item()


class Signature(Type):
    def __init__(self, result: Type, parameters: tuple[Type, ...]) -> None:
        super().__init__()
        self.result, self.parameters = result, parameters

    def accepts(self, args: tuple[Any, ...]) -> bool:
        """Reports whether a ufunc could convert the arguments without loss."""
        return all(np.can_cast(np.asarray(arg).dtype, np.dtype(kind.dtype)) for arg, kind in zip(args, self.parameters, strict=True))


TYPES = {name: Type(name) for name in NUMBERS.split()} | dict.fromkeys(OTHER_TYPES.split(), Type()) | {"boolean": Type("?")}


def _signatures(given: Any) -> list[Signature]:
    if isinstance(given, list):
        return [signature for each in given for signature in _signatures(each)]
    if isinstance(given, str):
        given = eval(given, TYPES | {"List": Type()})  # as numba does
    if isinstance(given, tuple):
        given = Type()(*given)
    return [given] if isinstance(given, Signature) else []


def _compiled(function: Function, checks_division: bool) -> Function:
    """Returns a copy of a function that computes as numba does."""
    code = marked(function.__code__, checks_division)
    scope = function.__globals__
    original = scope.get("__builtins__", builtins)
    scope["__builtins__"] = BUILTINS  # a function keeps those that it was created with
    copy = FunctionType(code, scope, None, function.__defaults__, function.__closure__)
    scope["__builtins__"] = original
    copy.__kwdefaults__ = function.__kwdefaults__
    return copy


def _returned(value: Any) -> Any:
    if type(value) is tuple:
        return tuple(map(_returned, value))
    if isinstance(value, int) and not -(2**63) <= value < 2**64:  # only a built-in function can have computed it
        raise OverflowError(f"An integer overflowed, so the result might differ from numba's. {REMEDY}")
    return value.item() if isinstance(value, (np.number, np.bool_)) else value


def _typed(function: Function, signature: Signature | None) -> Function:
    if signature is None:
        return function
    by_name = dict(zip(function.__code__.co_varnames, signature.parameters, strict=False))

    def typed(*args: Any, **kwargs: Any) -> Any:
        named = {name: by_name.get(name, Type()).cast(value) for name, value in kwargs.items()}
        return signature.result.cast(function(*map(Type.cast, signature.parameters, args), **named))

    return typed


def _inside(body: Function, function: Function | None) -> Function:
    """Returns a wrapper that runs the body without warnings, and the function, if any, with numba's variables."""

    def call(*args: Any, **kwargs: Any) -> Any:
        if entered:
            if function and function not in entered:
                enter(function, (*args, *kwargs.values()))
            return body(*args, **kwargs)
        try:
            if function:
                enter(function, (*args, *kwargs.values()))
            with np.errstate(all="ignore"):
                return _returned(body(*args, **kwargs))
        finally:
            leave()

    return call


def _stepwise(body: Function, function: Function | None) -> Function:
    """A generator's code runs at each step, and not when it is called."""
    start, step, end = _inside(body, function), _inside(next, function), object()

    def call(*args: Any, **kwargs: Any) -> Any:
        steps = start(*args, **kwargs)
        while (value := step(steps, end)) is not end:
            yield value

    return call


def _plain(function: Function, signatures: list[Signature], options: dict[str, object]) -> Function:
    """In numba's object mode, a function is interpreted, and so draws from the script's generators."""
    interpreted = options.get("forceobj")
    body = function if interpreted else _compiled(function, options.get("error_model") != "numpy")
    declared = None if interpreted else declare(function, is_final=bool(signatures))
    signature = signatures[0] if len(signatures) == 1 else None
    wrap = _stepwise if function.__code__.co_flags & CO_GENERATOR else _inside
    call = wraps(function)(wrap(_typed(body, signature), declared))
    vars(call).update(py_func=function, _declared=declared)
    return call


def jit(given: Any = None, **options: object) -> Function:
    if options.get("locals"):
        raise NotImplementedError(f"The types of local variables cannot be set: {REMEDY}")
    decorate = partial(_plain, signatures=_signatures(given), options=options)
    return decorate(given) if isinstance(given, FunctionType) else decorate


def vectorize(given: Any = None, **_: object) -> Function:
    signatures = _signatures(given)

    def decorate(function: Function) -> Function:
        compiled = _compiled(function, checks_division=False)
        declared = declare(function, is_final=bool(signatures))

        @wraps(function)
        def call(*args: Any) -> Any:
            signature = next((each for each in signatures if each.accepts(args)), signatures[-1] if signatures else None)
            spread, body = np.broadcast(*args), _typed(compiled, signature)
            results = _inside(lambda *_: [body(*numbers) for numbers in spread], declared)(*args)
            _returned(tuple(results))  # only to check for overflows
            return np.array(results, signature.result.dtype if signature else None).reshape(spread.shape)[()]

        vars(call)["_declared"] = declared
        return call

    return decorate(given) if isinstance(given, FunctionType) else decorate


def jitclass(given: Any = None, spec: Any = None) -> Any:
    if not isinstance(given, type):
        return partial(jitclass, spec=given or spec)
    declared = given.__annotations__ | dict(spec or {})
    fields = {name: Type(kind.__name__) if kind in (int, float, bool) else kind for name, kind in declared.items()}

    def store(self: object, name: str, value: object) -> None:
        kind = fields.get(name)
        object.__setattr__(self, name, kind.cast(value) if isinstance(kind, Type) else value)

    methods = {name: jit(method) for name, method in vars(given).items() if isinstance(method, FunctionType)}
    for name, method in (methods | {"__setattr__": store}).items():
        setattr(given, name, method)
    return given


class List(list[Any]):
    _items = Type()

    @classmethod
    def empty_list(cls, item_type: Type, allocated: int = 0) -> Self:
        made = cls()
        made._items = item_type
        return made

    def append(self, item: Any) -> None:
        super().append(self._items.convert(item))

    def insert(self, index: Any, item: Any) -> None:
        super().insert(index, self._items.convert(item))

    def extend(self, items: Any) -> None:
        super().extend(map(self._items.convert, items))

    def __setitem__(self, index: Any, item: Any) -> None:
        super().__setitem__(index, map(self._items.convert, item) if isinstance(index, slice) else self._items.convert(item))


class Dict(dict[Any, Any]):
    _keys = _values = Type()

    @classmethod
    def empty(cls, key_type: Type, value_type: Type, n_keys: int = 0) -> Self:
        made = cls()
        made._keys, made._values = key_type, value_type
        return made

    def __setitem__(self, key: Any, value: Any) -> None:
        super().__setitem__(self._keys.convert(key), self._values.convert(value))


def _missing(module: str, name: str) -> NoReturn:
    if name.startswith("_"):
        raise AttributeError(name)
    raise ImportError(f"{module}.{name} is not available: {REMEDY}")  # `from` would hide an AttributeError's message


def create_module(spec: object) -> ModuleType:
    """With exec_module, this makes the present module the loader of numba."""

    def module(name: str, **members: object) -> ModuleType:
        made = sys.modules[name] = ModuleType(name)
        vars(made).update(members, __path__=[], __getattr__=partial(_missing, name))
        return made

    return module(
        "numba",
        **TYPES,
        types=module("numba.types", **TYPES, List=Type()),
        typed=module("numba.typed", List=List, Dict=Dict),
        experimental=module("numba.experimental", jitclass=jitclass),
        jit=jit,
        njit=jit,
        vectorize=vectorize,
        prange=range,
        objmode=suspended,
        get_num_threads=lambda: 1,
        set_num_threads=lambda count: None,
    )


def exec_module(module: ModuleType) -> None:
    pass
