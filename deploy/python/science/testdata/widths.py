"""Computations that depend on the width of C's integers, on threads or on LAPACK's version. The output must equal native Python's."""

from io import BytesIO

import numpy as np
import pandas as pd
from PIL import Image, ImageMorph
from scipy import fft, io, linalg, optimize, sparse, spatial, special, stats
from sklearn.decomposition import PCA
from sklearn.feature_extraction.text import TfidfTransformer
from sklearn.linear_model import LinearRegression

N = 2**16  # its square is 0 in 32 bits
BIG = 2**33 + 1
rng = np.random.default_rng(1)


def show(name: str, value: object) -> None:
    array = np.asarray(value)
    print(name, array.dtype, *(f"{x + 0:.6g}" for x in array.flat))


ties = pd.Series(np.zeros(2 * N))
show("rank", [ties.rank()[0], ties.groupby(ties).rank()[0], ties.to_frame().rank()[0][0]])
for dtype in "int64", "Int64":
    labels = pd.Index(np.arange(N) // 2, dtype=dtype)
    show("repeated labels", len(labels.get_indexer_non_unique(labels)[0]))

show("lambertw", special.lambertw(1, BIG))
show("spherical_in", special.spherical_in(BIG - 1, 0.0))
show("zipfian", [stats.zipfian.pmf(2, 1.5, BIG), stats.zipfian.cdf(2, 1.5, BIG)])
show("isotonic blocks", optimize.isotonic_regression([2, 1, 3]).blocks)
show("sparse indexing", sparse.eye_array(N, format="csr")[np.arange(N)[:, None], np.arange(N)].nnz)
show("tf-idf", TfidfTransformer().fit_transform(sparse.csr_array(([1.0, 2.0], (np.arange(2), np.arange(2))))).data)

points = rng.random((5, 5))
for workers in -1, 2:
    show("k-d tree", spatial.KDTree(points).query(points, 2, workers=workers)[1])
    show("discrepancy", stats.qmc.discrepancy(points, workers=workers))
    show("fft", fft.dct(points, workers=workers)[0])
with fft.set_backend("scipy"):
    show("fft backend", fft.dct(points[0]))

file = BytesIO()
io.mmwrite(file, sparse.coo_array(points))
show("digits lost", np.sum(io.mmread(BytesIO(file.getvalue())).toarray() != points))
file = BytesIO()
io.mmwrite(file, points, precision=3)
show("digits kept", io.mmread(BytesIO(file.getvalue()))[0])

tall = (rng.random((10**6, 3)) < 0.3).astype("f4")
show("long regression", LinearRegression().fit(tall, tall @ np.float32([1, 2, 3]) + 1).coef_.round(3))
show("long PCA", PCA().fit(tall + np.float32(0.1)).explained_variance_.round(2))
tenths = np.full(10**6, 0.1, "f4")
show("long sums", np.round([linalg.blas.sasum(tenths) / 1e3, linalg.blas.sdot(tenths, tenths) / 1e2]))

image = Image.fromarray(rng.integers(0, 256, (40, 40, 3), dtype=np.uint8))
show("palette", image.quantize(4, Image.Quantize.FASTOCTREE).getpalette())
show("dilation", ImageMorph.MorphOp(op_name="dilation4").apply(image.convert("L"))[0])

for f, g in (-1, 2), (0, -2), (-2, 0), (0, 0), (-1e200, 2e200), (1e-200, 2e-200):
    show("rotation", linalg.lapack.dlartg(f, g))
show("svd", linalg.svd(points)[0][0])
show("qr", linalg.qr(-np.array([[0.0, 1], [1, 2]]))[1])
for vector in [np.inf, np.inf], [np.nan, 1], [1e200, 1e200j], [1e-200, 1e-200], np.tile(np.float32([0.1, 0.3]), 10**6):
    show("norm", linalg.norm(vector, check_finite=False))
for size in range(2, 12):
    show("correlated samples", rng.multivariate_normal(np.zeros(size), np.cov(rng.random((size, 30)))))
    show("numpy's svd", np.linalg.svd(rng.normal(size=(size, size)))[0][0])
for encoding in "gbk", "cp932", "big5", "cp949":
    show(encoding, pd.read_csv(BytesIO("水\n1".encode(encoding)), encoding=encoding)["水"])
