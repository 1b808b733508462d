"""Pi by Monte Carlo."""

import random


def estimate(throws: int) -> float:
    rng = random.Random(1)
    hits = 0
    for _ in range(throws):
        x, y = rng.random(), rng.random()
        if x * x + y * y <= 1.0:
            hits += 1
    return 4 * hits / throws


print(estimate(4_000_000))
