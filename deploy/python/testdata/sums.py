"""Long sums in single precision are as accurate as native numpy's."""

import numpy as np

PRODUCTS = {
    "dot": np.dot,
    "inner": np.inner,
    "vdot": np.vdot,
    "vecdot": np.vecdot,
    "matmul": np.matmul,
    "matvec": lambda x, y: np.matvec(x[None], y),
    "vecmat": lambda x, y: np.vecmat(x, y[:, None]),
    "correlate": np.correlate,
    "convolve": lambda x, y: np.convolve(x, y, "valid"),
    "stacked dot": lambda x, y: np.dot(x[None, None], y),
    "tensordot": lambda x, y: np.tensordot(x, y, 1),
    "norm": lambda x, y: np.linalg.norm(x) ** 2,
    "einsum": lambda x, y: np.einsum("i,i", x, y),
    "einsum of three": lambda x, y: np.einsum("i,i,i", x, y, np.ones_like(x)),
    "sum by einsum": lambda x, y: np.einsum("i->", x * y),
}

for kind in np.float32, np.complex64:
    for length in 4096, 16_000, 1_000_000:
        x = np.full(length, 0.1, kind)
        want = length * float(np.float32(0.1)) ** 2
        for name, product in PRODUCTS.items():
            got = np.asarray(product(x, x))
            assert got.real.dtype == "f4" and abs(got.item() / want - 1) < 5e-5, (kind, length, name, got)
