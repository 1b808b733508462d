"""The C library of an environment, with Sheaf's pinned clocks and random bytes. This module runs in the sandbox."""

import ctypes

STATE_BYTES = 256  # for sheaf_save; see addons/environments/pins

libc = ctypes.CDLL(None)


def swap(state: bytes) -> bytes:
    """Replaces the state behind this thread's random bytes and clocks, and returns the old one."""
    old = saved()
    libc.sheaf_restore(state)
    return old


def saved() -> bytes:
    state = ctypes.create_string_buffer(STATE_BYTES)
    libc.sheaf_save(state)
    return state.raw
