#!/bin/sh
# Makes the large runtimes from the linked modules, and collects the libraries' licenses and tests.
set -eu

go build -C "$RECIPE/finish" -o "$PWD/finish"
./finish snapshot ../combine/data.wasm data
./finish profile data python-data.wasm "$RECIPE"/training/[0-5]*.py
./finish snapshot ../combine/science.wasm science
./finish profile science python-science.wasm "$RECIPE"/training/*.py

(
	cd ..
	echo "python-data.wasm and python-science.wasm contain the software of python.wasm, which sheaf licenses lists, and the following."
	echo "They are based in part on the work of the FreeType Team and of the Independent JPEG Group."
	find pandas imaging matplotlib lapack scipy sklearn combine/site/*.dist-info tools/*.dist-info \
		\( -name site -o -name tests -o -name Tests -o -name doc -o -name wheels \) -prune -o -type f \
		\( -ipath '*/licen[cs]e*' -o -iname 'copying*' -o -iname notice -o -name FTL.TXT -o -name README.ijg \) -print | sort |
		while read -r file; do
			printf '\n\n======== %s ========\n\n' "${file#*/}"
			cat "$file"
		done
) >python-science-licenses.txt

# For numpy-tests/run.py.
for name in pandas matplotlib scipy sklearn; do
	(cd ../combine/site && find $name -name tests -prune -print -o \( -name conftest.py -o -name __init__.py \) -print |
		tar --exclude='*.pdf' --exclude='*.svg' -czf - -T -) >"$name-tests.tar.gz"
done
