#!/bin/bash
# check-science.sh SHEAF makes wheels of that program and of the runtimes beside $SHEAF_PYTHON, installs them with the
# extra "science", and uses both large runtimes.
set -euo pipefail

backend=$(dirname "$0")/backend.py work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
python3 "$backend" --program "$1" --platform "linux/$(go env GOARCH)" --version 0.0.1 --out "$work"
python3 "$backend" --science "$(dirname "$SHEAF_PYTHON")" --version 0.0.1 --out "$work"

cd "$work"
python3 -m venv venv
venv/bin/pip install --quiet --disable-pip-version-check --no-index --find-links . 'sheafgrid[science]'
outside=(env -i HOME="$work" PATH=/usr/bin:/bin) # what is installed must find its own

echo 'import pandas; print(pandas.Series([1, 2, 3]).sum())' >total.py
"${outside[@]}" venv/bin/sheaf task run total.py | grep -x 6
"${outside[@]}" venv/bin/sheaf licenses | grep -c '= pandas' >/dev/null

cat >call.py <<'PYTHON'
import sheaf

def gamma(x):
    import scipy.special
    return float(scipy.special.gamma(x))

print(sheaf.local().options(packages=["scipy"]).submit(gamma, 5).result())
PYTHON
"${outside[@]}" venv/bin/python call.py | grep -x 24.0
