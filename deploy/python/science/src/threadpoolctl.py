"""Stands in for the package threadpoolctl, which needs ctypes. A task has no thread pools to limit."""

from contextlib import ContextDecorator
from typing import Self

__version__ = "3.6.0"


def threadpool_info() -> list[dict[str, object]]:
    return []


class threadpool_limits(ContextDecorator):
    def __init__(self, limits: object = None, user_api: str | None = None) -> None:
        pass

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        pass

    restore_original_limits = unregister = __exit__


class ThreadpoolController:
    info = staticmethod(threadpool_info)
    limit = wrap = threadpool_limits

    def select(self, **_: object) -> Self:
        return self
