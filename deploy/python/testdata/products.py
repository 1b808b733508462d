"""matmul and dot give the bytes of a plain loop, however the arrays lie, and a large one takes little work."""

import itertools

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

random = np.random.default_rng(1)


def plain(a, b):
    c = np.zeros((a.shape[0], b.shape[1]), a.dtype)
    for term in range(a.shape[1]):
        c += a[:, term, None] * b[term]
    return c


def layouts(x):
    wide = np.zeros((x.shape[0], 2 * x.shape[1] + 1), x.dtype)
    wide[:, 1::2] = x
    return [x, np.asfortranarray(x), wide[:, 1::2], x[::-1].copy()[::-1], np.hstack([x, x])[:, : x.shape[1]]]


def draw(dtype, shape, most=128):
    return (random.normal(size=shape) if np.dtype(dtype).kind == "f" else random.integers(-most, most, shape)).astype(dtype)


def same(got, want):
    assert got.dtype == want.dtype and got.tobytes() == want.tobytes(), (got, want)


for dtype in ["f2", "f4", "f8", "i1", "i2", "i4", "i8", "u1"]:
    for m, n, k in [(1, 40, 30), (40, 1, 30), (30, 40, 1), (9, 33, 17), (515, 4, 5), (4, 515, 5), (4, 5, 515), (9, 9, 0)]:
        if dtype == "f2" and k > 1:
            continue  # numpy adds those up in float32
        a, b = draw(dtype, (m, k)), draw(dtype, (k, n))
        want = plain(a, b)
        for x, y in itertools.product(layouts(a), layouts(b)):
            same(x @ y, want)
            same(np.dot(x, y), want)
        for out in layouts(np.ones_like(want)):
            same(np.matmul(a, b, out=out), want)
        same(a[0] @ b, want[0])
        same(np.dot(a[0], b), want[0])
        same(np.dot(a, b[:, 0]), want[:, 0])
        same(np.stack([a, a]) @ b, np.stack([want, want]))
        same(np.broadcast_to(a[0], a.shape) @ b, np.broadcast_to(want[0], want.shape))

a, b = draw("i8", (9, 17), most=1 << 40), draw("i8", (17, 33))
same(a @ b, plain(a, b))

a, b = draw("i1", (9, 300)), draw("i1", (300, 33))
same(np.matmul(a, b, dtype=np.int32), plain(a.astype("i4"), b.astype("i4")))

full = np.full((4, 140_000), -128, "i8")
same(full @ full.T, np.full((4, 4), 140_000 << 14, "i8"))

both = draw("f8", (16, 32))
want = plain(both[:, :16], both[:, :16])
same(np.matmul(both[:, :16], both[:, :16], out=both[:, 16:]), want)

# Long sums of float32 are the exception, because a plain loop would lose up to a percent.
for m, n, k in [(1, 1, 10**6), (3, 3, 2**18 + 1), (514, 1, 16_500), (2, 514, 16_500)]:
    a, b = (sliding_window_view(np.float32(0.1) * random.integers(1, 3, k + rows - 1, "i1"), k) for rows in (m, n))
    want = np.einsum("ik,jk", a, b, dtype="f8")
    for got in a @ b.T, np.dot(a, b.T), a[:, ::-1] @ b.T[::-1]:
        assert got.dtype == "f4" and abs(got / want - 1).max() < 1e-5, (m, n, k)
    assert abs(np.dot(a[0], b[0]) / want[0, 0] - 1) < 1e-5

# Plain loops would pass the limit on work.
for dtype in ["f4", "f8", "i1", "i4"]:
    ones = np.ones((1000, 1000), dtype)
    for product in [np.matmul, np.dot] * 8:
        assert product(ones, ones)[999, 999] == np.array(1000).astype(dtype)
