"""Pure-Python packages on top of the libraries, and what a task must not inherit from the snapshot."""

import io
import os
import random
import sys
from contextlib import redirect_stderr
from multiprocessing import Pool

import emcee
import matplotlib.pyplot as plt
import networkx
import numpy as np
import pandas as pd
import seaborn
from matplotlib.animation import FuncAnimation
from PIL import Image
from scipy import integrate

assert Pool(1).apply(lambda: np.random.random()) != Pool(1).apply(lambda: np.random.random())
print(random.random(), np.random.random(), sep="\n")
assert sys.stdin.read().startswith('"""Pure')
assert max((ranks := networkx.pagerank(networkx.karate_club_graph())), key=ranks.get) == 33

sampler = emcee.EnsembleSampler(8, 1, lambda x: -(x[0] ** 2) / 2)
sampler.run_mcmc(np.random.normal(size=(8, 1)), 200)
seaborn.histplot(pd.DataFrame(sampler.get_chain(flat=True)), kde=True)
plt.show()
assert os.path.exists("figure-1.png") and not plt.get_fignums()

np.testing.assert_raises(ZeroDivisionError, integrate.quad, lambda x: 1 // 0, 0, 1)  # through longjmp
np.testing.assert_raises(RuntimeError, plt.matplotlib._path.affine_transform, np.ones(3), None)  # from C++
np.testing.assert_raises_regex(RuntimeError, "no window", plt.ginput)
np.testing.assert_raises_regex(OSError, "no network", pd.read_csv, "https://localhost/data.csv")

plt.switch_backend("TkAgg")
plt.plot([1, 2])
plt.show()
assert os.path.exists("figure-2.png")
Image.new("L", (2, 2)).show()
assert os.path.exists("figure-3.png")
movie = FuncAnimation(plt.figure(), lambda frame: [], 3)
with redirect_stderr(io.StringIO()) as said:
    plt.show()
assert "movie.gif" in said.getvalue()
plt.title("$x$", usetex=True)
np.testing.assert_raises_regex(RuntimeError, "no LaTeX", plt.savefig, "latex.png")
