"""What nearly every script does. Volunteers compile all the code that this runs before they start a task."""

import argparse
import json
import math
import os
import random
from collections.abc import Iterator
from dataclasses import dataclass

import numpy as np


@dataclass
class Point:
    x: float = 0.5


def walk(steps: int, *, start: float = 1e-3) -> Iterator[float]:
    counts: dict[tuple[int, str], int] = {}
    for i, j in enumerate(range(steps)):
        point = Point(random.gauss(0, 1) - start)
        if -9 < point.x <= 9 and not (i % 9 == 0 or j in {3, 5}):
            start += math.sqrt(abs(-point.x)) * math.exp(-i // 7 - 1) ** 2
        elif i is not None:
            continue
        key = (random.randrange(9) << 40 ^ i & 3 | j >> 1, str(i)[:1])
        counts[key] = counts.get(key, 0) + 1
        yield start


parser = argparse.ArgumentParser()
parser.add_argument("--steps", type=float)
values = sorted([round(v, 3) for v in walk(int(parser.parse_args(["--steps", "99"]).steps))], key=lambda v: -v)
while len(values) > 20:
    values[0], _ = max(values), values.pop()

rng = np.random.default_rng(1)
x = np.array(values) * rng.random(20) + np.zeros(20) - rng.normal(size=20) / 2
x[1:][0] = x[2] * 2 + np.sqrt(x[x > 0]).mean()
try:
    with open("result", "w") as file:
        print(f"{x.sum():.3f} {np.arange(9).sum():3}", json.dumps({"sum": sum(values)}), file=file)
    with open("result", "rb") as saved:
        assert saved.read().decode().split()
except OSError as error:
    raise SystemExit from error
finally:
    os.remove("result")
