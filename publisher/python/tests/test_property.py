"""A generated call gives in a task what it gives here, whatever was assigned, edited or reloaded before.

$SHEAF_CALLS and $SHEAF_SANDBOX_CALLS set the number of calls, and $SHEAF_CALLS_SEED the first project's seed.
"""

import collections
import enum
import importlib
import os
import random
import sys

import numpy as np
import pytest
from generated import FILES, expand

import sheaf
from sheaf import _values

STAGES, PARAMETERS = 4, 5  # maps for each project, and calls for each map

pytestmark = pytest.mark.filterwarnings("error::sheaf.TravelWarning")  # none of these calls has an excuse


def seeds(variable, default):
    first = int(os.environ.get("SHEAF_CALLS_SEED", "0"))
    return range(first, first + max(1, int(os.environ.get(variable, default)) // (STAGES * PARAMETERS)))


def portrait(value):
    """Returns what is equal for two values only if their types, contents and attributes are."""
    if isinstance(value, (np.ndarray, np.generic, enum.Enum)):
        return type(value), repr(value)
    if isinstance(value, dict):
        content = [portrait(item) for item in value.items()], getattr(value, "default_factory", None)
    elif isinstance(value, (set, frozenset)):
        content = sorted(map(portrait, value), key=repr)
    elif isinstance(value, (list, tuple, collections.deque)):
        content = [portrait(item) for item in value], getattr(value, "maxlen", None)
    else:
        content = repr(value) if isinstance(value, float) or not hasattr(value, "a") else None
    names = sorted({*getattr(value, "__dict__", ()), "a", "_Slots__b", "unset"})
    return type(value), content, [(name, portrait(getattr(value, name))) for name in names if hasattr(value, name)]


def compare(row, f, x):
    try:
        want = f(x)
    except (ValueError, KeyError) as error:
        got = row.exception()
        assert isinstance(got, type(error))
        for name in ("args", *vars(error)):
            assert portrait(getattr(got, name)) == portrait(getattr(error, name))
    else:
        assert portrait(row.result()) == portrait(want)


def edit(project, script, rng):
    if rng.random() < 0.6:
        exec(expand("ASSIGNMENT", rng), vars(script))
        return
    name = rng.choice(list(FILES))
    project.write(name, "\n" * rng.randrange(3) + expand(FILES[name], rng))
    if name in sys.modules and rng.random() < 0.6:
        importlib.reload(sys.modules[name])


def check(cluster, project, seed):
    rng = random.Random(seed)
    project.write("lab.__init__", "")
    for name, template in FILES.items():
        project.write(name, expand(template, rng))
    script = importlib.import_module("script")
    for stage in range(STAGES):
        texts = [expand("VALUE", rng) for _ in range(PARAMETERS)]
        print(f"seed {seed}, stage {stage}, in {project.folder}: {texts}")
        values = [eval(text, vars(script)) for text in texts]
        try:
            table = (
                cluster.map(script.f, x=values) if stage % 2 else cluster.map_rows(script.f, [{"x": x} for x in values])
            )
        except (sheaf.CannotTravel, sheaf.TravelWarning) as error:
            # Only the sandbox's own version of Python can send code whose source is gone.
            assert stage > 0 and sys.version_info[:2] != (3, 11) and "has changed since" in str(error)
            return
        for row, x in zip(table.rows(), values):
            compare(row, script.f, x)
        for _ in range(rng.randrange(1, 5)):
            edit(project, script, rng)


@pytest.mark.parametrize("seed", seeds("SHEAF_CALLS", 600))
def test_natively(native_cluster, project, seed):
    check(native_cluster, project, seed)


@pytest.mark.parametrize("seed", seeds("SHEAF_SANDBOX_CALLS", 20))
def test_in_the_sandbox(project, seed):
    check(sheaf.local(chunksize=PARAMETERS - 1, progress=False), project, seed)


@pytest.mark.filterwarnings("ignore")
def test_damaged_output_only_fails_its_row(project):
    rng = random.Random(seeds("SHEAF_CALLS", 600)[0])
    for name, template in FILES.items():
        script = project.load(name, expand(template, rng))
    classes = {_values.class_name(cls): cls for cls in vars(script.model).values() if isinstance(cls, type)}
    for _ in range(int(os.environ.get("SHEAF_CALLS", "600"))):
        x = eval(expand("[VALUE, VALUE]", rng), vars(script))
        error = eval(expand("ERROR", rng), {**vars(script), "x": x})
        for state, text in (("final", _values.dumps(x, classes)), ("failed", _values.dumps_error(error, classes))):
            parts = text.split('"')
            parts[rng.randrange(len(parts))] = rng.choice(parts)
            row = sheaf.Row({"index": 0, "state": state, "stdout": '"'.join(parts)}, {}, classes)
            assert row.ok or "task 0" in str(row.exception()), parts
