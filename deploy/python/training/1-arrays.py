"""Common uses of arrays."""

import numpy as np

rng = np.random.default_rng()
np.random.seed(1)
for x in np.random.rand(9, 9) + np.random.randn(9), np.random.randint(1, 9, (9, 9)):
    for a in x, x[0, 0]:
        str([a + 1, a - 1, a * a, a / 2, a // 2, a % 2, a**2, -a, abs(a), (a < 1) & (a > 0) | ~(a == 2), a <= 1, a >= 1])
    for name in "sum std min max argmax cumsum exp sin cos round diff any all copy nonzero zeros_like count_nonzero".split():  # noqa: SIM905
        getattr(np, name)(x)
    x[x > 2] = x[[1, 2], 0].sum(axis=0)
    np.where(x != 0, np.roll(x, 1), x.T @ x).astype(int).reshape(-1).tolist()
np.concatenate([rng.integers(1, 9, 9), rng.binomial(99, 0.4, 9), rng.poisson(3, 9), rng.uniform(0, 1, 9), rng.choice(9, 9)])
np.dot(np.log(np.linspace(1, 2, 9)), np.random.choice([-1, 1], 9) + np.random.normal(0, np.random.uniform(1, 2)))
