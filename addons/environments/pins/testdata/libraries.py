"""Uses common packages without a seed, and saves their files. See ordinary.py for the lines that start with "own"."""

import logging
import time
from contextlib import suppress

import h5py
import joblib
import matplotlib
import matplotlib.pyplot as plt
import numba
import numpy as np
import pandas as pd
from tqdm import tqdm


def draw() -> float:
    return float(np.random.random())


began = time.time()
x = np.random.default_rng().random(50)
print("own generator", x[0])
print("own global", sum(draw() for _ in tqdm(range(500))))
print("own numba", numba.njit(cache=True)(draw)())
print("own loky", joblib.Parallel(3)(joblib.delayed(draw)() for _ in range(20)))
print("own loky's clock", joblib.Parallel(3)(joblib.delayed(time.time)() for _ in range(300))[-1])
for backend in "loky", "threading", "multiprocessing":
    with joblib.Parallel(3, backend=backend, verbose=10) as parallel:
        with suppress(ValueError):
            parallel(joblib.delayed(int)(text) for text in "12x456789")
            raise AssertionError("an item's error was lost")
        print("own", backend, parallel(joblib.delayed(abs)(draw()) for _ in tqdm(range(200))))
assert sum(joblib.Parallel(2, return_as="generator_unordered")(joblib.delayed(abs)(1) for _ in range(3000))) == 3000
numba.set_num_threads(4)

notice = logging.makeLogRecord({"msg": "Matplotlib is building the font cache; this may take a moment."})
assert not logging.getLogger("matplotlib.font_manager").filter(notice)
matplotlib.use("TkAgg")
plt.plot(x)
for kind in "pdf", "png", "svg", "eps":
    plt.savefig(f"plot.{kind}")
plt.show()
plt.waitforbuttonpress()
np.savez_compressed("x.npz", x=x)
pd.Series(x).to_csv("x.csv.gz")
with h5py.File("x.h5", "w") as file:
    file.create_dataset("x", data=x, track_times=True)
print("per second", 1 / (time.time() - began))
