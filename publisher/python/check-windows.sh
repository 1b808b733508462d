#!/bin/bash
# Installs the wheel into Python for Windows, and runs the tests of local jobs under Wine.
#
#   publisher/python/check-windows.sh SHEAF.EXE
#
# It needs root, micromamba and `.ci/wine.sh --setup`.
set -euo pipefail

root=$(cd "$(dirname "$0")/../.." && pwd)
tests=$root/publisher/python/tests
program=$(realpath "$1")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
unset SHEAF_PYTHON SHEAF_PROGRAM SHEAF_SERVER PYTHONPATH # what is installed must find its own
export PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_QUIET=1
cd "$work"

# numpy needs functions that only Microsoft's C library has.
python() { WINEDLLOVERRIDES=ucrtbase=n,b WINEPATH="Z:$work/python/Library/bin" "$root/.ci/wine.sh" python/python.exe "$@" </dev/null 2>&1 | cat; }

micromamba create --quiet --yes --no-pyc --prefix "$work/python" --platform win-64 --channel conda-forge python=3.12
python3 -m venv tools
tools/bin/pip install --no-compile --target python/Lib/site-packages --platform win_amd64 --python-version 3.12 --only-binary :all: \
  --constraint "$tests/requirements.txt" pip pytest colorama tzdata numpy pandas joblib mpmath
python3 "$root/publisher/python/backend.py" --program "$program" --platform windows/amd64 --version 0.0.1 --out .
PIP_CERT='' python -m pip install --no-index --no-warn-script-location sheafgrid-*.whl
python -B -m pytest -q -p no:cacheprovider "Z:$tests/test_local.py"
