#!/bin/bash
# Checks all Python of the repository, installs the package as users do, and tests what was installed.
#
#   publisher/python/check.sh [ARGUMENTS OF PYTEST]
#   SHEAF_SEEDS=1000 publisher/python/check.sh -k notebook     the notebook with 3,000 tasks
#   SHEAF_CALLS=10000 publisher/python/check.sh -k property    10,000 generated calls, compared with plain ones
#   SHEAF_ENVIRONMENTS=1 publisher/python/check.sh             also builds environments from PyPI and conda-forge
#
# It needs Go, and Python 3.11 or later.
set -euo pipefail

root=$(cd "$(dirname "$0")/../.." && pwd)
tests=$root/publisher/python/tests
tools=${TOOLS:-$root/.ci/tools}/python
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
unset SHEAF_PYTHON SHEAF_PROGRAM SHEAF_SERVER PYTHONPATH # what is installed must find its own
export PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_QUIET=1

step() { echo "python: $* (at $SECONDS s)"; }

mkdir -p "$tools"
exec 9>"$tools.lock" && flock 9 # two checks may run at once
if ! cmp -s "$tests/requirements.txt" "$tools/requirements.txt"; then
  step "installing the tools"
  python3 -m venv --clear "$tools"
  "$tools/bin/pip" install --no-compile -r "$tests/requirements.txt"
  cp "$tests/requirements.txt" "$tools"
fi

step "ruff and mypy"
cd "$root"
git ls-files -z '*.py' | xargs -0 "$tools/bin/ruff" check --no-cache
"$tools/bin/ruff" format --no-cache --check publisher addons/cpython
# Scripts in different folders may share a name, so each folder is checked by itself.
git ls-files '*.py' ':!*/tests/*' ':!*/testdata/*' ':!examples/environments' ':!examples/models' ':!examples/analysis' ':!examples/water' ':!lab/trials' ':!deploy/python/science/src' ':!deploy/python/training' | xargs dirname | sort -u | while read -r folder; do
  "$tools/bin/mypy" --strict --no-error-summary --cache-dir "$tools/mypy" "$folder"/*.py
done
"$tools/bin/mypy" --strict --no-error-summary --cache-dir "$tools/mypy" --ignore-missing-imports examples/environments/*.py # PyTorch is too large to install for this
MYPYPATH=publisher/python "$tools/bin/mypy" --strict --no-error-summary --cache-dir "$tools/mypy" --ignore-missing-imports examples/models/*.py
MYPYPATH=publisher/python "$tools/bin/mypy" --strict --no-error-summary --cache-dir "$tools/mypy" examples/water/*.py lab/trials/*.py
MYPYPATH=deploy/python/src "$tools/bin/mypy" --strict --no-error-summary --cache-dir "$tools/mypy" --ignore-missing-imports \
  --no-site-packages --allow-subclassing-any examples/analysis/*.py deploy/python/science/src/*.py deploy/python/training/*.py

exec 9>&-
cd "$work"
step "pip install"
python3 -m venv --without-pip venv
"$tools/bin/pip" --python venv/bin/python install --no-index --no-cache-dir "$root/publisher/python"

if [ -n "${SHEAF_ENVIRONMENTS:-}" ]; then
  "$tools/bin/pip" --python venv/bin/python install --no-compile -c "$tests/requirements.txt" numba==0.68.1 scikit-learn==1.9.1
fi

step "pytest"
site='import site; print(site.getsitepackages()[0])'
"$tools/bin/python" -c "$site" >"$(venv/bin/python -c "$site")/tools.pth"
PATH=$work/venv/bin:$PATH python -m pytest -q -p no:cacheprovider "$tests" "$@"
step "passed"
