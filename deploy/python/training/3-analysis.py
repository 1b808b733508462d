"""Sorting, files and linear algebra in numpy."""

import io

import numpy as np

x = np.random.rand(9, 9)
np.histogram(np.clip(x, np.median(x), np.percentile(x, 90)))
np.unique(np.argsort(x), return_counts=True)
np.save(io.BytesIO(), np.loadtxt(["1 2"]))
np.savetxt(io.BytesIO(), np.linalg.solve(np.cov(x) + np.eye(9), x) / np.linalg.norm(x))
