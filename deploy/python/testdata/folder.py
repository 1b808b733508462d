"""Gets the inputs data.csv, log and sub/x.csv."""

import glob
import os
import shutil
import tempfile
from pathlib import Path

import numpy as np
from numpy.testing import assert_raises

assert np.loadtxt("data.csv", delimiter=",").tolist() == [1, 2]
assert Path("sub/../data.csv").resolve().read_text() == "1,2\n"
assert_raises(FileNotFoundError, open, "none.csv")
assert not any(Path(name).exists() for name in ("/home/me/data.csv", "../data.csv"))
assert_raises(FileExistsError, open, "data.csv", "x")
assert_raises(OSError, open, "/in/data.csv", "w")

with open("log", "a") as log:
    log.write("b")
assert (Path("log").read_text(), Path("/in/log").read_text()) == ("ab", "a")

Path("sub/y.csv").write_text("y")
assert sorted(glob.glob("**/*.csv", recursive=True)) == ["data.csv", "sub/x.csv", "sub/y.csv"]
assert os.listdir("/in/sub") == ["x.csv"]

beside = Path(__file__).with_name("beside")
beside.write_text("b")
assert beside.read_text() == "b"

with tempfile.TemporaryDirectory() as folder:
    shutil.copy2(f"{folder}/../data.csv", folder)
    np.save(f"{folder}/a.npy", np.arange(5))
    assert np.load(f"{folder}/a.npy").sum() == 10

Path(os.devnull).write_bytes(bytes(2 << 20))  # more than the limit on outputs

unclosed = open("unclosed", "w")  # noqa: SIM115
unclosed.write("u")
