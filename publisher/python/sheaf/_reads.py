"""Finds the variables, attributes and modules that compiled code reads."""

from __future__ import annotations

import dis
import functools
import itertools
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from types import CodeType
from typing import NamedTuple

Chain = tuple[str, ...]  # the attributes that follow a variable: ("b", "c") in a.b.c
WRITTEN = "="  # ends a chain whose last object is only assigned to, as in a.b = 1

GLOBAL_READS = ("LOAD_GLOBAL", "LOAD_NAME", "DELETE_GLOBAL")
LOCAL_READS = ("LOAD_FAST", "LOAD_DEREF", "LOAD_CLASSDEREF", "LOAD_FROM_DICT", "STORE_FAST_LOAD_FAST")


class Import(NamedTuple):
    module: str  # with leading dots if it is relative
    member: str  # what `from module import` names, or ""
    variable: str  # that receives it
    conditional: bool = False  # it is in a branch of an `if`


@dataclass
class Reads:
    globals: set[str] = field(default_factory=set)
    chains: dict[str, set[Chain]] = field(default_factory=dict)  # by variable, global or not
    imports: list[Import] = field(default_factory=list)
    names: set[str] = field(default_factory=set)  # of globals and attributes, and "is nan" if used
    keywords: set[str] = field(default_factory=set)  # of calls, among other strings in constant tuples
    strings: set[str] = field(default_factory=set)
    environment: set[str] = field(default_factory=set)  # environment variables; "" if a name is computed

    def in_expressions(self) -> Iterator[str]:
        """Yields the variables that libraries look up for strings: `query("a < @limit")`, or `ols("y ~ np.log(x)")`."""
        for text in self.strings:
            if self.names & {"query", "eval"}:
                yield from re.findall(r"(?<!\w)@(\w+)", text)
            if "~" in text and "\n" not in text:
                yield from re.findall(r"\b(\w+)(?:\.\w+)*\(", text)


def nested(code: CodeType) -> Iterator[CodeType]:
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from nested(constant)


def instructions(code: CodeType) -> list[dis.Instruction]:
    return [i for i in dis.get_instructions(code) if i.opname not in ("PUSH_NULL", "EXTENDED_ARG", "NOP")]


@functools.lru_cache(maxsize=4096)
def reads_of(code: CodeType) -> Reads:
    reads = Reads()
    for part in nested(code):
        reads.names.update(part.co_names)
        reads.strings.update(constant for constant in part.co_consts if isinstance(constant, str))
        reads.keywords.update(k for names in part.co_consts if type(names) is tuple for k in names if type(k) is str)
        if "allow_pickle" in reads.keywords:
            reads.names.add("pickle")
        steps = instructions(part)
        for at, step in enumerate(steps):
            if step.opname in GLOBAL_READS:
                reads.globals.add(step.argval)
            if step.opname.startswith(GLOBAL_READS + LOCAL_READS):
                *others, last = _variables(step)
                reads.chains.setdefault(last, set()).add(_chain(steps, at))
                for name in others if step.opname.startswith("LOAD") else ():
                    reads.chains.setdefault(name, set()).add(())
            elif step.opname == "IMPORT_NAME":
                reads.imports += _imports(steps, at)
            elif step.opname == "IS_OP" and steps[at - 1].argval in ("nan", "NaN"):
                reads.names.add("is nan")
            elif step.argval in ("parse_args", "parse_known_args") and steps[at + 1].argval == 0:  # with no arguments
                reads.names.update(("sys", "argv"))
            if step.opname.startswith("LOAD") and not _string(step) and step.argval in ("environ", "getenv"):
                reads.environment.add(_string(steps[at + 1 + (steps[at + 1].argval == "get")]))
    return reads


def _variables(step: dis.Instruction) -> tuple[str, ...]:
    """Since Python 3.13, one instruction may name two variables."""
    return step.argval if isinstance(step.argval, tuple) else (step.argval,)


def _string(step: dis.Instruction) -> str:
    return step.argval if step.opname == "LOAD_CONST" and isinstance(step.argval, str) else ""


def _chain(steps: list[dis.Instruction], at: int) -> Chain:
    end = at + 1
    while steps[end].opname in ("LOAD_ATTR", "LOAD_METHOD"):
        end += 1
    chain = tuple(step.argval for step in steps[at + 1 : end])
    if steps[end].opname == "STORE_ATTR":
        return (*chain, WRITTEN)
    if steps[at - 1].argval in ("getattr", "hasattr") and _string(steps[end]):
        following = next(step for step in steps[end:] if step.opname not in ("LOAD_CONST", "LOAD_SMALL_INT"))
        if "CALL" in following.opname:  # the string is the whole name
            return (*chain, _string(steps[end]))
    return chain


def _imports(steps: list[dis.Instruction], at: int) -> list[Import]:
    module, members = "." * steps[at - 2].argval + steps[at].argval, steps[at - 1].argval
    if members == ("*",):
        return [Import(module, "*", "")]
    stored = (_variables(step)[0] for step in itertools.islice(steps, at, None) if step.opname.startswith("STORE"))
    if not members and steps[at + 1].opname == "IMPORT_FROM":  # import a.b as c
        module, *members = module.rsplit(".", 1)
    jumps = (step for step in steps[:at] if "JUMP" in step.opname and step.opcode in dis.hasjrel + dis.hasjabs)
    conditional = any(jump.argval > steps[at].offset for jump in jumps)
    return [Import(module, member, variable, conditional) for member, variable in zip(members or [""], stored)]
