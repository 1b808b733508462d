"""Common uses of scipy."""

import numpy as np
from scipy import integrate, optimize, stats

t = np.linspace(0, 1, 9)
y = integrate.solve_ivp(lambda _, y: -y, (0, 1), [1], t_eval=t).y[0] + stats.norm.rvs(size=9) / 99
optimize.curve_fit(lambda t, rate: integrate.odeint(lambda y, _: -rate * y, 1, t)[:, 0], t, y)
optimize.minimize(lambda mean: -stats.norm.logpdf(y, mean).sum(), 0)
stats.linregress(t, y)
