#!/bin/sh
# check.sh SHEAF runs scripts in the large runtimes beside $SHEAF_PYTHON. The program must have both engines.
set -eu

sheaf=$1 here=$(cd "$(dirname "$0")" && pwd) work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

python3.11 -m venv native
grep -hE '^(numpy|pandas|matplotlib|pillow|scipy|scikit-learn)=' "$here"/*.txt | cut -d ' ' -f 1 | xargs native/bin/pip install --quiet --no-compile
native/bin/python "$here/testdata/workloads.py" fit group forest plot >expected
for engine in wasmtime wazero; do
	"$sheaf" task run "$here/testdata/workloads.py" --engine $engine --out $engine -- fit group forest plot | diff expected -
done
diff -r wasmtime wazero

native/bin/python "$here/testdata/widths.py" >expected
"$sheaf" task run "$here/testdata/widths.py" | diff expected -

for seed in 1 2; do
	"$sheaf" task run "$here/testdata/on_top.py" --package seaborn==0.13.2 --package networkx==3.5 --package emcee==3.1.6 \
		--seed $seed --stdin "$here/testdata/on_top.py"
done >drawn
[ "$(sort -u drawn | wc -l)" = 4 ] || { echo "two tasks drew the same random numbers" >&2 && exit 1; }

echo 'import pandas, sys; assert "scipy" not in sys.modules' >smaller.py
"$sheaf" task run smaller.py

cat >unclosed.py <<-end
	import gzip, pandas, sys
	print("before")
	sys.stdout, pandas.log, packed = open("a", "w"), open("b", "w"), gzip.open("c.gz", "wt")
	pandas.callback = lambda: packed
	for file in sys.stdout, pandas.log, packed: file.write("kept\n")
end
"$sheaf" task run unclosed.py --out unclosed | grep -x before
[ "$(find unclosed -type f -exec zcat -f {} + | grep -cx kept)" = 3 ] || { echo "an unclosed file lost data" >&2 && exit 1; }
