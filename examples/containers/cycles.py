"""Fits the cycle of hares and lynxes to 21 years of made-up counts: cycles.py SEED."""

import sys

import numpy as np
from numpy.typing import NDArray
from scipy import integrate, optimize  # type: ignore[import-not-found, import-untyped, unused-ignore]

Vector = NDArray[np.float64]

YEARS = np.arange(21.0)
RATES = {"birth": 0.55, "predation": 0.028, "death": 0.8, "conversion": 0.024}


def log_counts(rates: Vector) -> Vector:
    """Solves the equations of Lotka and Volterra, for the logarithms of both numbers in each year."""
    birth, predation, death, conversion = rates

    def growth(logs: Vector, _year: float) -> list[float]:
        hares, lynxes = np.exp(logs)
        return [birth - predation * lynxes, conversion * hares - death]

    return np.ravel(integrate.odeint(growth, np.log([30, 4]), YEARS, rtol=1e-11, atol=1e-11))


def fit(seed: int) -> Vector:
    """Returns the rates that best explain counts with errors of 20 %."""
    truth = np.array(list(RATES.values()))
    counted = np.random.default_rng(seed).normal(log_counts(truth), 0.2)
    best = optimize.least_squares(lambda rates: log_counts(rates) - counted, truth, diff_step=1e-5, xtol=1e-12)
    return np.asarray(best.x)


if __name__ == "__main__":
    print(*(f"{name}={rate:.9g}" for name, rate in zip(RATES, fit(int(sys.argv[1])), strict=True)))
