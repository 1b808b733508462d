"""Four typical computations. Each argument names one; the output must equal native Python's."""

import io
import sys

import matplotlib.pyplot as plt
import numpy as np
import pandas as pd
from scipy import integrate, optimize
from sklearn.ensemble import RandomForestClassifier

rng = np.random.default_rng(1)


def fit():
    def prey(t, a, b):
        def slope(_, y):
            return [a * y[0] - y[0] * y[1], y[0] * y[1] - b * y[1]]

        return integrate.solve_ivp(slope, (0, t[-1]), [1, 1], t_eval=t, rtol=1e-9, atol=1e-9).y[0]

    t = np.linspace(0, 30, 200)
    return optimize.curve_fit(prey, t, prey(t, 1.5, 3) + rng.normal(0, 0.1, 200), [1.48, 3.02])[0].round(4)


def group():
    n = 2_000_000
    table = pd.DataFrame({"a": rng.integers(0, 1000, n), "b": rng.integers(0, 50, n), "x": rng.normal(size=n)})
    return table.groupby(["a", "b"]).x.agg(["mean", "std", "median", "size"]).describe().round(6)


def forest():
    x = rng.normal(size=(6000, 20))
    y = x[:, 0] * x[:, 1] + x[:, 2] > 0
    model = RandomForestClassifier(50, random_state=0).fit(x[:5000], y[:5000])
    return model.score(x[5000:], y[5000:]), model.feature_importances_[:3].round(6)


def plot():
    figure, (left, right) = plt.subplots(1, 2, layout="constrained")
    left.scatter(*rng.normal(size=(2, 3000)), label=r"$\alpha^2$")
    left.legend()
    levels = right.contourf(rng.normal(size=(30, 30))).levels
    for kind in "png", "svg", "pdf":
        figure.savefig(f"plot.{kind}")
    figure.savefig(io.BytesIO(), format="jpg")
    return levels


for name in sys.argv[1:]:
    print(globals()[name]())
