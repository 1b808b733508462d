"""Times tiny calls in Sheaf and in ProcessPoolExecutor, in turns, and prints the medians.

With --server, Sheaf's calls run on that cluster. Run it twice on a new machine: the first run compiles Python.
"""

import argparse
import statistics
import time
from concurrent.futures import ProcessPoolExecutor

import sheaf


def square(x):
    return x * x


def with_numpy(x):
    import numpy

    return int(numpy.square(x))


def with_state(x):
    with_state.last = x
    return x * x


WAYS = {
    "map": lambda pool, xs: list(pool.map(square, xs)),
    "submit": lambda pool, xs: [future.result() for future in [pool.submit(square, x) for x in xs]],
    "state": lambda pool, xs: list(pool.map(with_state, xs)),
    "numpy": lambda pool, xs: list(pool.map(with_numpy, xs)),
}


def seconds(way, pool, calls):
    began = time.perf_counter()
    with pool:
        results = WAYS[way](pool, range(calls))
    assert results == [square(x) for x in range(calls)]
    return time.perf_counter() - began


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--ways", nargs="+", choices=WAYS, default=WAYS)
    parser.add_argument("--calls", type=int, default=20_000)
    parser.add_argument("--turns", type=int, default=5)
    parser.add_argument("--server")
    args = parser.parse_args()
    cluster = sheaf.connect(args.server) if args.server else sheaf.local(cores=2)
    for way in args.ways:
        pairs = [
            [seconds(way, pool, args.calls) for pool in (cluster.options(progress=False), ProcessPoolExecutor(2))]
            for _ in range(args.turns)
        ]
        ours, theirs = map(statistics.median, zip(*pairs))
        ratio = statistics.median(a / b for a, b in pairs)
        print(f"{way}: {ours:.2f} s, {args.calls / ours:,.0f} calls a second; pool {theirs:.2f} s; ratio {ratio:.2f}")


if __name__ == "__main__":
    main()
