"""Ints that the interpreter overwrites must behave as new ones, which it makes while a function is traced."""

import itertools
import sys

EDGES = [0, 1, -5, -6, 255, 257, -257, 1000, 2**15, 2**30 - 2, 2**30, -(2**30) + 1, 2**31 - 8, -(2**31) + 8, 2**70]


def walk(start, step):
    seen, total, product = [], start + 0, 3
    for i in range(start, start + 7 * step, step):
        if len(seen) % 3 == 0:
            seen.append((i, total))  # these must keep their values
        total += step
        other = total - i
        total = total + total
        total -= other * 2 - 1
        product *= step
        seen.append(str((i, total, other, product)))
        if total % 5 == 0:
            i = 2**40 + i
    items = [start, step]
    for item in items:  # a list may change while it is read
        if len(items) < 5:
            items.append(item + 1000)
        else:
            del items[2:]
    return seen, items, i


def walks():
    return [walk(start, step) for start, step in itertools.product(EDGES, [-1, *EDGES[1:]])]


fast = walks()
sys.setprofile(lambda *_: None)
assert fast == walks()
sys.setprofile(None)
before = sys.getallocatedblocks()
walks()
assert sys.getallocatedblocks() < before + 100, "ints leak"
