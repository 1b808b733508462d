"""Reads a script and its modules from their syntax trees, and prints what it finds as JSON. It never runs them.

facts.go starts it from a Zip file, which also holds request.json and the sources, and documents the answer. It runs in
the sandbox and under any Python from 3.9 on, and its answer must not depend on which.
"""

from __future__ import annotations

import json
import sys
import zipimport

from . import habits, models, options
from .imports import Project
from .paths import Tracer


def describe(project: Project) -> dict[str, object]:
    # Modules are loaded before the script uses them.
    sources = [project.sources[name] for name in sorted(project.sources, key=lambda name: (name == project.main, name))]
    tracer = Tracer(sources)
    return {
        "Reached": sorted(project.sources),
        "Gaps": [f"{source.name}:{source.gap}" for source in sources if source.gap],
        "OldPython": sys.version_info < (3, 11),
        "Imports": project.foreign_imports(),
        "Needed": sorted(project.needed()),
        "InPackage": project.has_relative_import(),
        "Arguments": options.declared(sources),
        "Paths": tracer.paths(),
        "Literals": sorted(tracer.literals),
        "Models": sorted({name for source in sources for name in models.loaded(source)}),
        **habits.describe(sources),
    }


def main(archive: str) -> None:
    read = zipimport.zipimporter(archive).get_data
    request = json.loads(read("request.json"))
    project = Project(request["Main"], request["Roots"], request["Offered"], lambda name: read("sources/" + name))
    print(json.dumps(describe(project)))
