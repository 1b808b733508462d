"""Prints the least CPU seconds that each kind of work takes in three runs. The argument is numpy or torch."""

import os
import sys
import timeit
from collections.abc import Callable
from ctypes import CDLL
from typing import Any

import numpy as np

clock = CDLL("libc.so.6").clock  # glibc's own, which the preloaded library does not affect


def measure(name: str, work: Callable[[], object], number: int) -> None:
    print(name, min(timeit.repeat(work, timer=clock, number=number, repeat=3)) / 1e6)


def total(v: Any) -> float:
    result = 0.0
    for value in v:
        result += 1 / np.sqrt(value)
    return result


m = np.random.default_rng(1).random((700, 700))
if sys.argv[1] == "numpy":
    import numba

    compiled, zeros = numba.njit(fastmath=True)(total), os.open("/dev/zero", os.O_RDONLY)
    measure("python", lambda: sum(i * i for i in range(10**6)), 2)
    measure("functions", lambda: np.sort(np.exp(m)), 30)
    measure("product", lambda: m @ m, 8)
    measure("svd", lambda: np.linalg.svd(m), 1)
    measure("numba", lambda: compiled(m.ravel()), 200)
    measure("read", lambda: os.read(zeros, 8192), 100_000)
else:
    import torch
    from torch import nn

    t, rows, images = torch.rand(700, 700), torch.rand(64, 64), torch.rand(32, 16, 28, 28)
    dense = nn.Sequential(nn.Linear(64, 128), nn.Tanh(), nn.Linear(128, 10))
    convolutional = nn.Sequential(nn.Conv2d(16, 32, 3), nn.ReLU(), nn.Conv2d(32, 32, 3))
    measure("product", lambda: t @ t, 8)
    measure("functions", lambda: t.exp().log().tanh(), 20)
    measure("batched", lambda: images @ images, 40)
    measure("dense", lambda: dense(rows).sum().backward(), 400)
    measure("convolutional", lambda: convolutional(images).sum().backward(), 4)
