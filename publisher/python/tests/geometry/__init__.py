"""A user's own package, for the tests."""

from .shapes import Square

__all__ = ["Square"]
