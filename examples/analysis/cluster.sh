#!/bin/sh
# cluster.sh DIRECTORY runs the analysis with a liar and two honest volunteers. The publisher
# downloads the runtime from the cluster. SHEAF_PYTHON must be set; ../local.sh explains SHEAF and PORT.
set -eu

here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
# shellcheck source=examples/local.sh
. "$here/../local.sh"

begin "${1:?name a new directory for the results and logs}"
coordinator coordinator "$port" --bootstrap
"$sheaf" operator python --account "$folder/coordinator/operator.key"
unset SHEAF_PYTHON
submit "$here/job.yaml"
"$sheaf" job run "$here/job.yaml" --out "$folder/local"

count() { "$sheaf" job show "$id" --json | values "$1" | head -n 1; }

volunteer liar '' --lie 100
deadline=$(($(date +%s) + 900))
until [ "$(count returned)" -gt 0 ]; do
	[ "$(date +%s)" -lt "$deadline" ] || fail "The liar returned nothing; see $folder/liar.log."
	sleep 3
done
volunteer first ''
volunteer second "$KERNELS"
timeout 900 "$sheaf" job watch "$id"
"$sheaf" job fetch "$id" --out "$folder/fetched"
"$sheaf" verify "$folder/fetched"
diff -r "$folder/local/tasks" "$folder/fetched/tasks" || fail "The outputs differ from the local run."
[ "$(count wrong)" -gt 0 ] || fail "The liar was not caught."
echo "Identical to the local run; wrong results rejected: $(count wrong)"
