"""A function runs in a small environment. Unlike test_environments.py, this runs on every commit."""

import sheaf


def parse(text):
    import sys

    import yaml

    return sys.platform, yaml.load(text, yaml.CSafeLoader)


cluster = sheaf.local(requirements=["pyyaml==6.0.3"], native=True, progress=False)
assert cluster.map(parse, text=["[1, 2]", "a: b"]).results() == [("linux", [1, 2]), ("linux", {"a": "b"})]
