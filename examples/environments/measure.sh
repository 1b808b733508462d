#!/bin/bash
# measure.sh times an environment with numpy, scipy, pandas and matplotlib. docs/reference/benchmarks.md explains the figures.
#
#   examples/environments/measure.sh DIRECTORY [PATHS]
#
# The directory keeps the downloads. Choose PATHS so that a task takes about ten seconds. SHEAF names the program.

set -euo pipefail

[[ ${1-} = [!-]* ]] || { echo "usage: $0 DIRECTORY [PATHS]" >&2 && exit 2; }
sheaf=$(realpath "$(command -v "${SHEAF:-sheaf}")") paths=${2:-100}
mkdir -p "$1"
cp "$(dirname "$0")/lorenz.py" "$1"
cd "$1"
export XDG_CACHE_HOME=$PWD/cache XDG_DATA_HOME=$PWD/home LC_ALL=C.UTF-8
printf '%s\n' numpy scipy pandas matplotlib >requirements.txt
trap 'tail log >&2' ERR

# seconds FORMAT COMMAND... prints the sum of the times that a TIMEFORMAT selects.
seconds() {
	local TIMEFORMAT=$1
	{ time "${@:2}" >log 2>&1; } 2>&1 | awk '{print $1 + $2}'
}

# median LABEL summarizes the numbers that it reads.
median() { sort -g | awk -v label="$1" '{v[NR] = $1} END {printf "%s: %.2f (%.2f to %.2f)\n", label, v[int((NR + 1) / 2)], v[1], v[NR]}'; }

job() { "$sheaf" job run "$@" --requirements requirements.txt --native; }

native() { OMP_NUM_THREADS=1 MPLBACKEND=Agg venv/bin/python lorenz.py "$@"; }

if [ ! -e lorenz.pdf ]; then
	echo "Downloading the packages, and installing the same versions outside Sheaf."
	job lorenz.py --out results >log 2>&1
	pythons=(cache/sheaf/environments/tools/python-*/bin/python)
	"${pythons[0]}" -m venv venv
	grep -o 'https://[^"]*\.whl' results/sheaf.lock | xargs venv/bin/pip install --no-deps >log 2>&1
	native --paths 1 >log 2>&1
fi

for _ in 1 2 3; do
	rm -rf cache/sheaf/{layers,images,runs}
	seconds %R job lorenz.py seed=1..2 --csv out.csv
done | median "first run, in seconds"

echo pass >empty.py
for seed in 1 2 3 4 5; do
	seconds %R job empty.py "seed=$seed"
done | median "later run of an empty script, in seconds"

for seed in 1 2 3 4 5 6 7; do
	seconds '%U %S' job lorenz.py "seed=$seed" "paths=$paths"
	seconds '%U %S' native --seed "$seed" --paths "$paths"
done | paste - - >pairs
cut -f 2 pairs | median "CPU time outside Sheaf, in seconds"
awk '{print $1 / $2}' pairs | median "CPU time in Sheaf, relative to that"
