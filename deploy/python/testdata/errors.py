"""numpy reports floating-point errors. Native numpy passes this test too."""

import warnings

import numpy as np

DIVIDE, OVER, UNDER, INVALID = 1, 2, 4, 8


def flags(function, *args, **kwargs):
    raised = [0]
    with np.errstate(all="call", call=lambda kind, flags: raised.append(flags)):
        function(*args, **kwargs)
    return raised[-1]


def among_ones(value, kind, at):
    array = np.ones(3000, kind)
    array[at] = value
    return array


for kind in np.float16, np.float32, np.float64, np.longdouble:
    large, small = np.finfo(kind).max, np.finfo(kind).tiny
    for ufunc, numbers, want in [
        (np.add, (large, large), OVER),
        (np.add, (np.inf, 1), 0),
        (np.add, (np.nan, 1), 0),
        (np.subtract, (np.inf, np.inf), INVALID),
        (np.subtract, (1, 1), 0),
        (np.multiply, (large, 2), OVER),
        (np.multiply, (small, small), UNDER),
        (np.multiply, (0, 2), 0),
        (np.divide, (1, 0), DIVIDE),
        (np.divide, (0, 0), INVALID),
        (np.divide, (large, small), OVER),
        (np.divide, (1, np.inf), 0),
        (np.power, (-2, 0.5), INVALID),
        (np.sqrt, (-1,), INVALID),
        (np.arccosh, (-800,), INVALID),
        (np.log, (0,), DIVIDE),
        (np.log, (1,), 0),
        (np.log1p, (-1,), DIVIDE),
        (np.exp, (20000,), OVER),
        (np.exp, (-20000,), UNDER),
        (np.exp, (-np.inf,), 0),
        (np.deg2rad, (small,), UNDER),
        (np.nextafter, (large, np.inf), OVER),
        (np.nextafter, (np.inf, np.inf), 0),
        (np.nextafter, (0, 1), 0 if kind is np.float16 else UNDER),
        (np.nextafter, (0, 0), 0),
        (np.logaddexp, (np.nan, 1), INVALID),
        (np.logaddexp, (1, -20000), UNDER),
        (np.logaddexp, (0, -np.inf), 0),
        (np.logaddexp2, (1, -20000), UNDER),
        (np.logaddexp2, (-1, -1), 0),
    ]:
        case = kind, ufunc, numbers
        for at in 0, 1500, 2999:
            arrays = [among_ones(number, kind, at) for number in numbers]
            assert flags(ufunc, *arrays) == want, case
            assert flags(ufunc, *(array[at::-2] for array in arrays)) == want, case
            assert flags(ufunc, *arrays, out=arrays[-1]) == want, case
    assert flags(lambda x: x * x, large) == OVER
    assert flags(lambda x: x**2, large) == OVER
    assert flags(lambda x: x / 0, large) == DIVIDE

    many = np.full(200, large)
    for function in np.sum, np.prod, np.cumsum, lambda x: x @ x, lambda x: np.vecdot(x, x):
        assert flags(function, many) == OVER, (kind, function)
        assert flags(function, among_ones(np.nan, kind, 0)) == 0, (kind, function)
    assert flags(np.add.at, many, [1], large) == OVER
    assert flags(np.floor_divide.at, many, [2], kind(0)) == DIVIDE
    assert flags(np.prod, np.full(9, small)) == UNDER

matrix = np.full((40, 40), 1e200)
assert flags(np.matmul, matrix, matrix) == OVER
assert flags(np.multiply, np.full(99, 1e200j), 1e200) == OVER
assert flags(lambda: np.int64(1) / np.int64(0)) == DIVIDE
assert flags(np.array([np.nan]).astype, int) == INVALID
assert flags(np.array([3e9]).astype, np.int32) == INVALID
assert flags(np.array([-2147483648.5, 2147483647.5]).astype, np.int32) == 0
assert flags(np.array([-2147483649.0]).astype, np.int32) == INVALID
assert flags(np.array([-(2.0**63)]).astype, int) == 0
assert flags(np.array([np.nan], np.longdouble).astype, int) == INVALID
assert flags(np.array([2**63 - 1], np.longdouble).astype, int) == 0
assert flags(np.array([40000], np.longdouble).astype, np.int16) == INVALID
assert flags(np.array([np.finfo(np.longdouble).max]).astype, float) == OVER
assert flags(np.logaddexp.reduce, [1, np.nan, 1]) == INVALID
assert flags(np.logaddexp2.reduce, [-1.0, -2, -2]) == 0
assert flags(np.array([-1.0, 300]).astype, np.uint8) == 0
assert flags(np.array([1e300]).astype, np.float32) == OVER
assert flags(np.array([np.inf, np.nan, 0]).astype, np.float32) == 0

day = np.timedelta64(1, "D")
assert flags(np.divide, np.array(["NaT", 2], "m8[D]"), day) == 0
assert flags(np.divide, day, 0 * day) == DIVIDE
assert flags(np.divide, 0 * day, 0 * day) == INVALID

assert flags(np.fft.fft, [1e308] * 4) == OVER | INVALID
assert flags(np.fft.rfft, [1e308] * 2) == OVER
assert flags(np.fft.fft, [np.inf] * 4) == INVALID
assert flags(np.fft.fft, [[np.nan, 1], [1, 2]]) == 0
assert flags(np.fft.fft, [[np.nan, 1], [1e308, 1e308]]) == OVER
signal = np.full(2, 1e308j)
assert flags(np.fft.fft, signal, out=signal) == OVER

shifted = np.array([1, np.nan, 1, 1])
assert flags(np.add, shifted[1:], 1, out=shifted[:-1]) == 0

with np.errstate(all="raise"):
    np.testing.assert_raises_regex(FloatingPointError, "overflow encountered in exp", np.exp, [800.0])
    assert np.isclose(np.inf, np.inf) and np.linalg.det(np.ones((2, 2))) == 0  # they set the state for themselves

warnings.simplefilter("error")
np.testing.assert_raises(RuntimeWarning, np.log, -1)
assert np.exp(-800) == 0
