"""One outbreak in a town of 10,000, day by day: sir.py BETA SEED [GAMMA]."""

import sys

import numpy as np

PEOPLE = 10_000


def outbreak(beta: float, gamma: float, seed: int) -> tuple[int, int, int]:
    """Returns how many fell ill, how many were ill at the peak, and after how many days it was over."""
    random = np.random.default_rng(seed)
    susceptible, ill, peak, days = PEOPLE - 20, 20, 20, 0
    while ill > 0:
        infected = int(random.binomial(susceptible, 1 - np.exp(-beta * ill / PEOPLE)))
        susceptible, ill = susceptible - infected, ill + infected - int(random.binomial(ill, gamma))
        peak, days = max(peak, ill), days + 1
    return PEOPLE - susceptible, peak, days


if __name__ == "__main__":
    gamma = float(sys.argv[3]) if len(sys.argv) > 3 else 0.2
    total, peak, days = outbreak(float(sys.argv[1]), gamma, int(sys.argv[2]))
    print(f"final={total / PEOPLE} peak={peak} days={days}")
