"""The workload of measure.sh: differential equations, linear algebra, a table and a plot."""

import argparse

import matplotlib.pyplot as plt
import numpy as np
import pandas as pd
from scipy import integrate


def lorenz(_: float, state: list[float]) -> list[float]:
    x, y, z = state
    return [10 * (y - x), x * (28 - z) - y, x * y - 8 / 3 * z]


parser = argparse.ArgumentParser()
parser.add_argument("--seed", type=int, default=1)
parser.add_argument("--paths", type=int, default=1)
args = parser.parse_args()

rng = np.random.default_rng(args.seed)
rows = []
for _ in range(args.paths):
    path = integrate.solve_ivp(lorenz, (0, 20), rng.random(3), t_eval=np.linspace(0, 20, 200)).y
    similarity = np.exp(-np.abs(path[0, :, None] - path[0]))
    rows.append((path[2].mean(), np.linalg.eigvalsh(similarity @ similarity)[-1]))

plt.plot(path[0], path[2])
plt.savefig("lorenz.pdf")
print(pd.DataFrame(rows, columns=["height", "eigenvalue"]).mean().to_json())
