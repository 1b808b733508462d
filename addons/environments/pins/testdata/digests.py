"""Prints a digest for each kind of numerical work. The arguments name the functions to run."""

import hashlib
import math
import sys
from typing import Any

import numpy as np

rng = np.random.default_rng(1)
x = rng.random(20000) * 20 + 0.01
square = rng.random((80, 80))
wide = rng.random((40, 2000))  # long enough to be cut into blocks that fit a cache


def show(name: str, *arrays: Any) -> None:
    print(name, hashlib.sha256(b"".join(np.asarray(a).tobytes() for a in arrays)).hexdigest()[:12])


def arrays() -> None:
    show("math", [f(v) for v in x[:5000].tolist() for f in (math.sin, math.exp, math.log, math.atan)])
    for kind in "f4", "f8":
        v, m = x.astype(kind), wide.astype(kind)
        show(f"functions-{kind}", np.sin(v), np.exp(v), np.log(v), np.tanh(v), v**1.7, (v + 1j) * (v[::-1] + 2j))
        show(f"products-{kind}", m @ m[::-1].T.copy(), m @ m[0], v @ v)
    show("sums", x.sum(), x.std(), np.einsum("i,i", x, x), np.cumsum(x))
    show("ties", np.argsort(x.round()), np.argpartition(x.round(), 500))
    show("random", rng.normal(size=5000), rng.gamma(2.5, size=5000))
    show("fft", np.fft.fft(x))
    show("lapack", np.linalg.svd(square)[0], np.linalg.eigh(square + square.T)[1], np.linalg.inv(square))


def science() -> None:
    import pandas as pd
    from scipy import integrate, optimize, special, stats
    from sklearn import cluster, ensemble, linear_model

    def lorenz(_: float, u: Any) -> list[float]:
        return [10 * (u[1] - u[0]), u[0] * (28 - u[2]) - u[1], u[0] * u[1] - 8 / 3 * u[2]]

    show("lorenz", integrate.solve_ivp(lorenz, (0, 50), [1, 1, 1]).y)
    show("optimize", optimize.minimize(optimize.rosen, np.zeros(6), method="L-BFGS-B").x)
    show("special", special.gammaln(x), special.jv(2.5, x[:2000]), stats.beta.ppf(square[0], 2.5, 3.5))
    table = pd.DataFrame({"k": (x * 3).astype(int), "v": x})
    show("pandas", table.groupby("k").v.agg(["mean", "std"]), table.v.rolling(9).std(), table.sort_values("k").v)
    labels = square[:, 0] > 0.5
    show("forest", ensemble.RandomForestClassifier(5, random_state=0).fit(square, labels).predict_proba(square))
    show("regression", linear_model.LogisticRegression().fit(square, labels).coef_)
    show("clusters", cluster.KMeans(4, n_init=1, random_state=0).fit(square).cluster_centers_)


def compiled() -> None:
    import numba

    def kernel(v: Any, out: Any) -> Any:
        for i in range(v.size):
            out[i] = out[i] / np.sqrt(v[i]) + v[i] / out[i]
        return out

    for kind in "f4", "f8":
        show(
            f"fastmath-{kind}",
            numba.njit(fastmath=True, error_model="numpy")(kernel)(x.astype(kind), x[::-1].astype(kind)),
        )


def networks() -> None:
    import torch
    from torch import nn

    torch.manual_seed(0)
    images, m = torch.rand(16, 32, 10, 10), torch.tensor(wide, dtype=torch.float32)
    show("tensors", torch.randn(1000), m.exp(), m.log(), m.tanh(), m.softmax(-1), m.sum())
    show("roots", m.sqrt(), m.rsqrt(), m.double().sqrt())
    show("tensor-products", m @ m.T)
    show("lstm", nn.LSTM(10, 32)(images[0])[0].detach())
    net = nn.Sequential(
        nn.Conv2d(32, 32, 3), nn.BatchNorm2d(32), nn.GELU(), nn.Conv2d(32, 8, 1), nn.Flatten(), nn.Linear(512, 4)
    )
    for _ in range(2):
        net.zero_grad()
        nn.functional.cross_entropy(net(images), torch.arange(16) % 4).backward()
        for weights in net.parameters():
            weights.data -= 0.05 * weights.grad
    show("training", *(weights.data for weights in net.parameters()))


for part in sys.argv[1:]:
    globals()[part]()
