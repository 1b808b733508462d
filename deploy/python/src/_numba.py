"""Stands in for numba. Decorated functions run as plain Python, but widen small numbers as numba does."""

import operator
import sys
from collections.abc import Callable
from contextlib import nullcontext
from functools import partial, wraps
from types import FunctionType, ModuleType, SimpleNamespace
from typing import Any, NoReturn, Self

import numpy as np

Function = Callable[..., Any]

REMEDY = "numba does not compile in WebAssembly. Run the job with --requirements."
NUMBERS = """int8 int16 int32 int64 uint8 uint16 uint32 uint64 intc intp uintp int_ uint float32 float64 double complex64
    complex128 bool_ b1 i1 i2 i4 i8 u1 u2 u4 u8 f4 f8 c8 c16"""
OTHER_TYPES = "void none optional unicode_type string Array Tuple UniTuple ListType DictType"
OPERATORS = "add sub mul truediv floordiv mod pow lshift rshift"

_state = SimpleNamespace(inside=False)  # a decorated function is running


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


class Signature(Type):
    def __init__(self, result: Type, parameters: tuple[Type, ...]) -> None:
        super().__init__()
        self.result, self.parameters = result, parameters


TYPES = {name: Type(name) for name in NUMBERS.split()} | dict.fromkeys(OTHER_TYPES.split(), Type()) | {"boolean": Type("?")}


def _only_signature(given: Any) -> Signature | None:
    """Returns None if numba would choose the types by the arguments."""
    if isinstance(given, list) and len(given) == 1:
        given = given[0]
    if isinstance(given, str):
        given = eval(given, TYPES | {"List": Type()})  # as numba does
    if isinstance(given, tuple):
        given = Type()(*given)
    return given if isinstance(given, Signature) else None


def _widen(kind: type, name: str, reflected: bool) -> None:
    """Makes an operator of a narrow scalar type compute with 64 bits while a decorated function runs."""
    method = f"__r{name}__" if reflected else f"__{name}__"
    original, apply = getattr(kind, method), getattr(operator, name)
    single = kind is np.float32

    def widened(self: Any, other: Any) -> Any:
        if not _state.inside or not isinstance(other, (int, float) if single else (int, np.integer, np.bool_)):
            return original(self, other)
        unsigned = isinstance(self, np.unsignedinteger) and isinstance(other, np.unsignedinteger)
        wide = (np.float64 if single else np.uint64 if unsigned else np.int64)(self)
        return apply(other, wide) if reflected else apply(wide, other)

    setattr(kind, method, widened)


def _failed(error: str, flags: int = 0) -> NoReturn:
    if error != "overflow":
        raise ZeroDivisionError("integer division by zero")
    raise OverflowError(f"An integer overflowed, so the result might differ from numba's. {REMEDY}")


def _returned(value: Any) -> Any:
    if type(value) is tuple:
        return tuple(map(_returned, value))
    if isinstance(value, int) and not -(2**63) <= value < 2**63:
        _failed("overflow")
    return value.item() if isinstance(value, (np.number, np.bool_)) else value


def _plain(function: Function, signature: Signature | None) -> Function:
    def typed(*args: Any, **kwargs: Any) -> Any:
        assert signature
        return signature.result.cast(function(*map(Type.cast, signature.parameters, args), **kwargs))

    body = typed if signature else function

    @wraps(function)
    def call(*args: Any, **kwargs: Any) -> Any:
        if _state.inside:
            return body(*args, **kwargs)
        _state.inside = True
        try:
            with np.errstate(all="ignore", over="call", divide="call", call=_failed):  # only integers report these here
                return _returned(body(*args, **kwargs))
        finally:
            _state.inside = False

    vars(call)["py_func"] = function
    return call


def jit(given: Any = None, **_: object) -> Function:
    if isinstance(given, FunctionType):
        return _plain(given, None)
    return partial(_plain, signature=_only_signature(given))


def vectorize(given: Any = None, **_: object) -> Function:
    signature = _only_signature(given)

    def decorate(function: Function) -> Function:
        each = _plain(function, signature)

        @wraps(function)
        def call(*args: Any) -> Any:
            results = np.asarray(np.frompyfunc(each, len(args), 1)(*args)).tolist()
            return np.array(results, signature.result.dtype if signature else None)[()]

        return call

    return decorate(given) if isinstance(given, FunctionType) else decorate


def jitclass(given: Any = None, spec: object = None) -> Any:
    if not isinstance(given, type):
        return jitclass
    for name, method in [*vars(given).items()]:
        if isinstance(method, FunctionType):
            setattr(given, name, jit(method))
    return given


class List(list[Any]):
    @classmethod
    def empty_list(cls, *_: object, **__: object) -> Self:
        return cls()


class Dict(dict[Any, Any]):
    @classmethod
    def empty(cls, *_: object, **__: object) -> Self:
        return cls()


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
        objmode=lambda **_: nullcontext(),
        get_num_threads=lambda: 1,
        set_num_threads=lambda count: None,
    )


def exec_module(module: ModuleType) -> None:
    narrow = np.bool_, np.int8, np.uint8, np.int16, np.uint16, np.int32, np.uint32, np.intc, np.uintc, np.float32
    for kind in dict.fromkeys(narrow):
        __import__("_unfreeze").unfreeze(kind)
        for name in OPERATORS.split():
            _widen(kind, name, reflected=False)
            _widen(kind, name, reflected=True)
