"""Common uses of the standard library, including those of Sheaf's Python package."""

import bisect
import collections
import copy
import csv
import datetime
import fractions
import functools
import hashlib
import heapq
import io
import itertools
import json
import logging
import marshal
import math
import pathlib
import pickle
import re
import statistics
import struct
import traceback
import zipfile

rows = [[a, b] for a, b in itertools.product(range(9), [0.5, 1.5])]
text = io.StringIO()
csv.writer(text).writerows(json.loads(json.dumps(heapq.nsmallest(3, copy.deepcopy(rows)))))
counts = collections.Counter(float(row[0]) for row in csv.reader(text.getvalue().splitlines()))
data = pickle.dumps([counts, statistics.mean(counts), collections.deque(rows), str(datetime.datetime.now()), None])
pickle.loads(marshal.loads(marshal.dumps(data)))
with zipfile.ZipFile(io.BytesIO(), "w", zipfile.ZIP_DEFLATED) as archive:
    archive.writestr("a", hashlib.sha256(struct.pack("<Qd", 1, 2)).hexdigest())
    logging.getLogger("a").info("%s %s %s", archive.read("a"), list(pathlib.Path().glob("*")), traceback.format_stack())

words = re.findall(r"\w+", re.sub("(a)", r"\1 ", "A banana, é".title().center(20).replace(",", "")[::-1]))
bisect.insort(words, min(set(words) - {"a"} | set(itertools.chain(*itertools.combinations(words, 2)))))
large = functools.reduce(math.gcd, map(functools.cache(math.factorial), [40, 50, 40]))
str([divmod(large**9, pow(3, 99, large)), fractions.Fraction(1, 3) + 1, abs(1j * 1j + 1), math.floor(7.5 % 2 // 1)])
