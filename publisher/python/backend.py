"""Builds the wheel: the package and the `sheaf` program. It needs only the standard library.

pip calls it as a build backend (PEP 517), and it compiles the program with Go. A release runs it with a program that is
built already, and once more for the wheels of the extra "science". The same files give the same wheel.
"""

from __future__ import annotations

import argparse
import base64
import contextlib
import hashlib
import io
import os
import re
import shutil
import subprocess
import sys
import sysconfig
import tarfile
import tempfile
import zipfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
NAME = "sheafgrid"  # of the distribution: "sheaf" is someone else's

# A static program runs with any C library.
PLATFORMS = {
    "linux/amd64": "manylinux2014_x86_64.musllinux_1_1_x86_64",
    "linux/arm64": "manylinux2014_aarch64.musllinux_1_1_aarch64",
    "darwin/amd64": "macosx_12_0_x86_64",
    "darwin/arm64": "macosx_12_0_arm64",
    "windows/amd64": "win_amd64",
    "windows/arm64": "win_arm64",
}

# The extra "science" is one wheel for each large runtime. Together they would exceed PyPI's limit on a file.
STACKS = {"data": "pandas and matplotlib", "science": "pandas, matplotlib, scipy and scikit-learn"}
MAX_WHEEL_BYTES = 100_000_000


def metadata(version: str, *, released: bool = False) -> bytes:
    """Only a release has the extra "science", because no wheels of runtimes match other versions."""
    science = f'Provides-Extra: science\nRequires-Dist: {NAME}-runtime-science=={version}; extra == "science"\n'
    return (
        f"""\
Metadata-Version: 2.1
Name: {NAME}
Version: {version}
Summary: Run Python functions on volunteers' computers, with every result checked
Home-page: https://github.com/sheafgrid/sheaf
License: Apache-2.0
Classifier: Typing :: Typed
Requires-Python: >=3.9
Provides-Extra: pandas
Requires-Dist: pandas; extra == "pandas"
{science if released else ""}Description-Content-Type: text/markdown

""".encode()
        + (ROOT / "docs/use/python.md").read_bytes()
    )


def source_version() -> str:
    """What the program calls itself where no release has named it."""
    sources = (ROOT / "cmd/sheaf/cli/version.go").read_bytes()
    return str(re.findall(r'^var Version = "(.+)"', sources.decode(), re.MULTILINE)[0])


def python_version(version: str) -> str:
    """A semantic version as PEP 440 spells it."""
    number, _, rest = version.removeprefix("v").replace("+", "-").partition("-")
    if early := re.fullmatch(r"(a|b|rc)(?:lpha|eta)?\.?(\d+)", rest):
        return number + early[1] + early[2]
    return f"{number}.dev0+{rest.replace('-', '.')}" if rest else number


def write_wheel(out: Path, program: Path, platforms: str, version: str, *, released: bool = False) -> Path:
    data, info = f"{NAME}-{version}.data", f"{NAME}-{version}.dist-info"
    command = f"{data}/scripts/sheaf" + (".exe" if platforms.startswith("win") else "")
    paths = {f"sheaf/{file.name}": file for file in [*sorted(HERE.glob("sheaf/*.py")), HERE / "sheaf/py.typed"]}
    paths[command] = program
    paths[f"{info}/LICENSE"] = ROOT / "LICENSE"

    files = {name: path.read_bytes() for name, path in paths.items()}
    notices = sorted(ROOT.glob("internal/licenses/*.txt"))
    files[f"{data}/data/share/sheaf/sheaf-licenses.txt"] = b"".join(file.read_bytes() for file in notices)
    files[f"{info}/METADATA"] = metadata(version, released=released)
    return pack_wheel(out, f"{NAME}-{version}", platforms, files)


def write_runtime_wheel(out: Path, runtimes: Path, stack: str, version: str) -> Path:
    """Each wheel pins the one below it, so that pip reports an upgrade which leaves old runtimes behind."""
    stem = f"{NAME}_runtime_{stack}-{version}"
    notices = "python-science-licenses.txt"
    installed, below = [f"python-{stack}.wasm"], f"{NAME}-runtime-data"
    if stack == "data":  # only one wheel may own a file
        installed, below = [*installed, notices], NAME
    files = {f"{stem}.data/data/share/sheaf/{name}": (runtimes / name).read_bytes() for name in installed}
    files[f"{stem}.dist-info/python-licenses.txt"] = (ROOT / "internal/licenses/python.txt").read_bytes()
    for path in (ROOT / "LICENSE", runtimes / notices):
        files[f"{stem}.dist-info/{path.name}"] = path.read_bytes()
    files[f"{stem}.dist-info/METADATA"] = f"""\
Metadata-Version: 2.1
Name: {NAME}-runtime-{stack}
Version: {version}
Summary: Python with {STACKS[stack]} for Sheaf's sandbox; installed by {NAME}[science]
Home-page: https://github.com/sheafgrid/sheaf
License: Apache-2.0, and the licenses in python-licenses.txt and {notices}
Requires-Dist: {below}=={version}
""".encode()
    wheel = pack_wheel(out, stem, "any", files)
    size = wheel.stat().st_size
    if size > MAX_WHEEL_BYTES:
        wheel.unlink()
        sys.exit(f"{wheel.name} has {size} bytes, but PyPI accepts {MAX_WHEEL_BYTES}; make the runtime smaller")
    return wheel


def pack_wheel(out: Path, stem: str, platforms: str, files: dict[str, bytes]) -> Path:
    """Adds WHEEL and RECORD to the files, and writes the archive. The stem is NAME-VERSION."""
    info, pure = f"{stem}.dist-info", "true" if platforms == "any" else "false"
    tags = "".join(f"Tag: py3-none-{platform}\n" for platform in platforms.split("."))
    files[f"{info}/WHEEL"] = f"Wheel-Version: 1.0\nGenerator: sheaf\nRoot-Is-Purelib: {pure}\n{tags}".encode()
    record = ""
    for name, content in files.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=").decode()
        record += f"{name},sha256={digest},{len(content)}\n"
    files[f"{info}/RECORD"] = f"{record}{info}/RECORD,,\n".encode()

    out.mkdir(parents=True, exist_ok=True)
    wheel = out / f"{stem}-py3-none-{platforms}.whl"
    with zipfile.ZipFile(wheel, "w") as archive:
        for name, content in files.items():
            entry = zipfile.ZipInfo(name)
            mode = 0o100755 if name.startswith(f"{stem}.data/scripts/") else 0o100644
            entry.create_system, entry.external_attr = 3, mode << 16  # Unix
            archive.writestr(entry, content, zipfile.ZIP_DEFLATED)
    return wheel


def tell(line: str) -> None:
    """Shows progress. pip hides a build's output unless the build fails, so this also writes to the terminal."""
    print(line, end="", file=sys.stderr, flush=True)
    with contextlib.suppress(OSError), open("/dev/tty", "r+b", buffering=0) as terminal:
        terminal.write(f"\r\x1b[K  {line}".encode())


def build_wheel(wheel_directory: str, config_settings: object = None, metadata_directory: object = None) -> str:
    if not shutil.which("go"):
        sys.exit("Building Sheaf from its source needs Go (https://go.dev/dl). Install that, or a release's wheel.")
    platform = "/".join(subprocess.check_output(["go", "env", "GOOS", "GOARCH"], text=True).split())
    tag = PLATFORMS.get(platform) or re.sub(r"\W", "_", sysconfig.get_platform())
    tell("Compiling sheaf, which takes a few minutes the first time.\n")
    with tempfile.TemporaryDirectory() as folder:
        program = Path(folder, "sheaf")
        build = ["go", "build", "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-o", str(program), "./cmd/sheaf"]
        subprocess.run(build, cwd=ROOT, env={**os.environ, "CGO_ENABLED": "0"}, check=True)
        return write_wheel(Path(wheel_directory), program, tag, python_version(source_version())).name


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    version = python_version(source_version())
    top = f"{NAME}-{version}"
    with tarfile.open(Path(sdist_directory, top + ".tar.gz"), "w:gz") as archive:
        for name in subprocess.check_output(["git", "ls-files", "-z"], cwd=ROOT, text=True).split("\0")[:-1]:
            archive.add(ROOT / name, f"{top}/{name}")
        entry = tarfile.TarInfo(f"{top}/PKG-INFO")
        entry.size = len(metadata(version))
        archive.addfile(entry, io.BytesIO(metadata(version)))
    return top + ".tar.gz"


def main() -> None:
    parser = argparse.ArgumentParser(description="Make wheels of files that are built already, and print their paths.")
    content = parser.add_mutually_exclusive_group(required=True)
    content.add_argument("--program", type=Path, help="the program sheaf")
    content.add_argument("--science", type=Path, help="the folder of the large runtimes and their licenses")
    parser.add_argument("--platform", choices=PLATFORMS, help="what the program was built for")
    parser.add_argument("--glibc", help="the version that the program needs, unless it is static")
    parser.add_argument("--version", default=source_version())
    parser.add_argument("--out", type=Path, required=True, help="folder for the wheel")
    args = parser.parse_args()
    version = python_version(args.version)
    if args.science:
        for stack in STACKS:
            print(write_runtime_wheel(args.out, args.science, stack, version))
        return
    if not args.platform:
        parser.error("--program needs --platform")
    tag = PLATFORMS[args.platform]
    if args.glibc:
        tag = tag.partition(".")[0].replace("2014", "_" + args.glibc.replace(".", "_"))
    print(write_wheel(args.out, args.program, tag, version, released=True))


if __name__ == "__main__":
    main()
