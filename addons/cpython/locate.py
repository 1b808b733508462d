"""Runs in the user's Python, and prints as JSON where packages and their dependencies are.

Its arguments are the versions of the runtime's own packages, as JSON, and then requirements or paths of wheels.
What is installed is taken as it is.
pip downloads the rest into the current folder, as wheels only, so no code of a package runs.
"""

from __future__ import annotations

import json
import re
import subprocess
import sys
from collections.abc import Iterator
from importlib import import_module, metadata
from importlib.util import find_spec
from pathlib import Path
from typing import Any

SANDBOX = {
    "implementation_name": "cpython",
    "os_name": "posix",
    "platform_machine": "wasm32",
    "platform_python_implementation": "CPython",
    "platform_system": "wasi",
    "python_full_version": "3.11.2",
    "python_version": "3.11",
    "sys_platform": "wasi",
}
EXTENSIONS = (".so", ".pyd")


def canonical(name: str) -> str:
    return re.sub(r"[-_.]+", "_", name).lower()


def requirement(text: str) -> Any:
    for home in ("packaging", "pip._vendor.packaging"):
        try:
            parsed = import_module(home + ".requirements").Requirement(text)
        except ImportError:
            continue
        except ValueError:
            sys.exit(f"{text!r} is not a package; expected a name (sympy, sympy==1.13.3) or a path (./mylib)")
        if parsed.url:
            sys.exit(f"{text}: URLs are not supported; install the package, then give only its name")
        return parsed
    sys.exit(f"pip is needed to find packages, but is not installed; run: {sys.executable} -m ensurepip")


def in_wheel(wheel: str) -> metadata.Distribution:
    for found in metadata.distributions(path=[wheel]):
        return found
    sys.exit(f"{wheel} is not a wheel")


def own_files(dist: metadata.Distribution) -> list[metadata.PackagePath]:
    """What the installer put where Python looks, without programs and its own notes."""
    files = dist.files if dist.read_text("RECORD") else None
    return [f for f in files or [] if f.parts[0] != ".." and not f.name.startswith(("__editable__", "_editable"))]


def top_modules(dist: metadata.Distribution) -> list[str]:
    listed = {f.parts[0].removesuffix(".py") for f in own_files(dist) if f.suffix == ".py"}
    return sorted(listed) or (dist.read_text("top_level.txt") or canonical(dist.metadata["Name"] or "")).split()


def installed(wanted: Any) -> metadata.Distribution | None:
    """The distribution of that name, or the one that has a module of that name."""
    dist: metadata.Distribution | None
    try:
        dist = metadata.distribution(wanted.name)
    except metadata.PackageNotFoundError:
        dist = next((d for d in metadata.distributions() if wanted.name in top_modules(d)), None)
    return dist if dist and wanted.specifier.contains(dist.version, prereleases=True) else None


def places(dist: metadata.Distribution) -> dict[str, str]:
    """The files and folders of an installed distribution, by their names in the archive."""
    files = own_files(dist)
    if any(f.suffix in (".py", *EXTENSIONS) for f in files):
        return {str(f): str(f.locate()) for f in files if Path(f.locate()).is_file()}
    found = {}  # installed by the system, or editable: there is no list of its files
    for spec in filter(None, map(find_spec, filter(str.isidentifier, top_modules(dist)))):
        for place in spec.submodule_search_locations or [spec.origin or ""]:
            found[spec.name if spec.submodule_search_locations else Path(place).name] = place
    return found


def download(wanted: Any, folder: Path) -> str:
    text = f"{wanted.name}{wanted.specifier}"
    folder = folder / text.encode().hex()
    if not any(folder.glob("*.whl")):
        command = [sys.executable, "-m", "pip", "download", "--quiet", "--disable-pip-version-check", "--no-input"]
        command += ["--no-deps", "--only-binary=:all:", "--platform=any", "--implementation=py", "--abi=none"]
        command += ["--python-version", SANDBOX["python_version"], "--dest", str(folder), text]
        pip = subprocess.run(command, capture_output=True, text=True, check=False)
        if pip.returncode != 0:
            said = pip.stderr.strip().rpartition("\n")[2].removeprefix("ERROR: ")
            sys.stderr.write(
                f"{text} is not installed for {sys.executable}, and pip could not get a pure-Python wheel ({said}). "
                "Check its name"
            )
            sys.exit(3)  # exitNoWheel in packages.go
    return str(min(folder.glob("*.whl")))


def locate(folder: Path, built_in: dict[str, str], names: list[str]) -> Iterator[dict[str, object]]:
    queue = [(name, "") for name in names]
    chosen: dict[str, metadata.Distribution] = {}
    for text, parent in queue:
        wheel = text if text.endswith(".whl") and not parent else ""
        wanted = requirement(in_wheel(wheel).metadata["Name"] if wheel else text)
        key = canonical(wanted.name)
        if key in built_in:
            unmet = f"{parent or 'the job'} needs {text}, but Sheaf's Python has version {built_in[key]}"
            met = not built_in[key] or wanted.specifier.contains(built_in[key])
            yield {"built_in": key, "unmet": "" if met else unmet}
            continue
        if key not in chosen:
            dist = None if wheel else installed(wanted)
            if dist is None:
                wheel = wheel or download(wanted, folder)
                dist = in_wheel(wheel)
            chosen[key] = dist
            title = f"{dist.metadata['Name']} {dist.version}" + (f" (for {parent})" if parent else "")
            files = {} if wheel else places(dist)
            yield {"name": title, "wheel": wheel, "places": files}
            if any(name.endswith(EXTENSIONS) for name in files):
                return  # it will be refused, so nothing is downloaded for it
        elif not wanted.specifier.contains(chosen[key].version, prereleases=True):
            sys.exit(f"{parent or 'the job'} needs {text}, not {chosen[key].version}; pin a compatible version")
        for need in chosen[key].requires or []:
            marker = requirement(need).marker
            applies = not marker or any(marker.evaluate({**SANDBOX, "extra": e}) for e in ("", *wanted.extras))
            if applies and (need, key) not in queue:
                queue.append((need, key))


json.dump(list(locate(Path.cwd(), json.loads(sys.argv[1]), sys.argv[2:])), sys.stdout)
