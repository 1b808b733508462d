"""The standard library at work: json, sorting, re, decimal and statistics."""

import json
import random
import re
import statistics
from decimal import Decimal


def analyse(seed: int) -> None:
    rng = random.Random(seed)
    values = [rng.random() for _ in range(60_000)]
    text = json.dumps([{"name": f"sample-{i}", "value": v} for i, v in enumerate(values)])
    rows = sorted(json.loads(text), key=lambda row: row["value"])
    sevens = re.findall(r'"sample-(\d*7)", "value": 0\.(\d+)', text)
    harmonic = sum(Decimal(1) / n for n in range(1, 60_000))
    print(rows[0]["name"], len(sevens), harmonic)
    print(statistics.median(values), statistics.variance(values))


for seed in range(3):
    analyse(seed)
