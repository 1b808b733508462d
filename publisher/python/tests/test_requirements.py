"""What the user is told about requirements before anything runs."""

import importlib
import os
import pickle
import re
import sys
from pathlib import Path

import mpmath
import numpy as np
import pandas as pd
import pytest
import yaml
from scipy import special

import sheaf
from sheaf import _environment, _job, _parameters


@pytest.fixture
def built(monkeypatch):
    """Stands in for the description of a built environment, which would need a package index."""
    packages = [{"name": "pandas", "version": pd.__version__, "private": ""}]
    report = {"native": True, "python": _environment.PYTHON, "modules": ["numpy", "pandas"], "packages": packages}
    monkeypatch.setattr(_environment, "call", lambda *_: report)
    return report


def uses_three(x):
    return yaml.dump(pd.Series(special.erf(np.ones(x))))


def test_a_refusal_names_all_requirements():
    with pytest.raises(sheaf.CannotTravel, match=re.escape('pass requirements=["pandas", "pyyaml", "scipy"] to')):
        sheaf.local().map(uses_three, x=1)


def test_a_refusal_names_what_the_file_lacks(built, tmp_path):
    (tmp_path / "requirements.txt").write_text("pandas")
    with pytest.raises(sheaf.CannotTravel, match="add pyyaml, scipy to requirements.txt$"):
        sheaf.local(requirements=tmp_path / "requirements.txt").submit(uses_three, 1)


@pytest.mark.filterwarnings("error::sheaf.TravelWarning")
def test_only_versions_that_matter_are_reported(built):
    built["packages"] += [{"name": name, "version": "1.0", "private": ""} for name in ("numpy", "pytest")]
    with pytest.raises(sheaf.TravelWarning, match=f"^tasks get numpy 1.0 instead of {np.__version__}, so"):
        sheaf.local(requirements=["pandas"]).map(lambda data: data, data=pd.DataFrame())


@pytest.mark.filterwarnings("error::sheaf.TravelWarning")
def test_a_public_namesake_of_a_local_package_is_reported(built, project):
    project.write("lab", "def g(): pass")
    info = project.folder / "lab-1.dist-info"
    info.mkdir()
    for name, text in {"RECORD": "lab.py,,", "METADATA": "Name: lab\nVersion: 1", "direct_url.json": "{}"}.items():
        (info / name).write_text(text)
    built["modules"].append("lab")
    built["packages"].append({"name": "lab", "version": "1", "private": ""})
    script = project.load("script", "import lab\nf = lambda: lab.g()")
    with pytest.raises(sheaf.TravelWarning, match="the public package lab instead of your own"):
        sheaf.local(requirements=["lab"]).submit(script.f)


def test_private_packages_need_consent(built, monkeypatch):
    built["packages"].append({"name": "Lab_Tools", "version": "1", "private": "./lab"})
    environment = _environment.Environment({"requirements": {"packages": ["./lab"]}}, set())
    with pytest.raises(sheaf.Error, match=re.escape('publish=["lab-tools"]')):
        environment.confirm()
    answers = ["yes", ""]
    monkeypatch.setattr(os, "isatty", lambda _: True)
    monkeypatch.setattr("builtins.input", lambda _: answers.pop())
    with pytest.raises(sheaf.Error, match="not submitted"):
        environment.confirm()
    environment.confirm()
    environment.confirm()
    assert environment.keys(native=True)["publish"] == ["lab-tools"]


def test_a_package_that_the_requirements_lack_needs_consent(built):
    def pack(server, **options):
        _job.Job(lambda x: mpmath.sqrt(x), "x", sheaf.Cluster(server, None, options)._environment(), grid=True)

    with pytest.raises(sheaf.Error, match=r'publish=\["mpmath"\].*requirements=\["pandas", "mpmath"\]'):
        pack(["--server=unused"], requirements=["pandas"])
    pack(["--server=unused"], requirements=["pandas"], publish="mpmath")
    pack(["--server=unused"])
    pack([], requirements=["pandas"])


def test_a_package_name_is_not_a_file():
    with pytest.raises(FileNotFoundError, match="pass a list"):
        sheaf.local(requirements="scipy")


@pytest.mark.parametrize("native", [False, True])
def test_results_of_a_native_job_are_read_natively(built, native):
    built["native"] = False
    cluster = sheaf.Cluster(["--server=unused"], None, {"requirements": ["pandas"]})
    job = _job.Job(lambda results: results, (), cluster._environment(), grid=True, earlier=["results"])
    earlier = object.__new__(sheaf.Run)
    earlier.id, earlier._server, earlier._job = "earlier", cluster._server, _job.Job(lambda x: x, "x", None, grid=True)
    earlier._job.native = native
    cluster._give(job, {"results": earlier})
    assert job.luggage.runs_natively() == native


@pytest.mark.parametrize(
    ("function", "native"),
    [
        (lambda x: np.longdouble(x), True),
        (lambda x: pickle.loads(x), True),
        (lambda x: os.system(x), True),
        (lambda x: __import__(x), True),
        (lambda x: np.sqrt(x.system), False),
        (lambda x: os.path.join(sys.prefix, x), False),
    ],
)
def test_functions_are_judged_by_the_rule_for_scripts(built, monkeypatch, function, native):
    monkeypatch.syspath_prepend(Path(__file__).parents[3] / "addons/cpython")
    reader = importlib.import_module("reader")

    def judge(*command):
        script = Path(command[-1]).with_name("function.py").read_bytes()
        facts = reader.describe(reader.Project("function.py", [], [], lambda _: script))
        return {**built, "native": facts["Native"] or facts["UsesPath"]}

    monkeypatch.setattr(_environment, "call", judge)
    cluster = sheaf.Cluster(["--server=unused"], None, {"requirements": ["pandas"]})
    assert _job.Job(function, "x", cluster._environment(), grid=True).luggage.runs_natively() == native


def test_only_a_librarys_model_is_a_single_value():
    class Sampler(list):
        state_dict = None

    assert _parameters.axis("x", Sampler([1, 2]), for_function=True) == [1, 2]


def test_passing_the_global_generator_is_refused():
    with pytest.raises(sheaf.CannotTravel, match="random generator"):
        _job.Job(lambda x, rng=np.random.mtrand._rand: rng.rand(), "x", None, grid=True)
