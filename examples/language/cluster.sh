#!/bin/sh
# cluster.sh runs a job on a cluster of its own, on this machine. There are three
# coordinators. Two volunteers multiply with different kernels, and a third one lies.
# It fails unless the liar is found and the results have the right root.
#
#   examples/language/cluster.sh [OPTION...] JOB_FILE FOLDER [ROOT]
#
#   --cache       volunteers download through nginx; print the bytes that each node sent
#   --freeze      freeze the disk of one coordinator; needs root
#
# FOLDER must be new. It gets the answers, the results and all logs. Without ROOT,
# sheaf job run computes the job once more, to find the right root.
#
# SHEAF names the program, KERNELS the second volunteer's kernels (avx2 where the
# processor has it, else plain), and PORT the first of seven free ports (7721).

set -eu

examples=$(dirname -- "$0")/..
# shellcheck source=examples/local.sh
. "$examples/local.sh"
# shellcheck source=examples/three.sh
. "$examples/three.sh"

usage() {
	echo "usage: $0 [--cache] [--freeze] JOB_FILE FOLDER [ROOT]" >&2
	exit 2
}

while [ $# -gt 0 ]; do
	case $1 in
	--cache) cache=yes ;;
	--freeze) freeze=yes ;;
	-*) usage ;;
	*) break ;;
	esac
	shift
done
case $# in 2 | 3) job=$1 root=${3-} ;; *) usage ;; esac

begin "$2"
start_cluster
submit "$job"
freeze_disk

echo "The liar computes first, so that it is sure to get a task."
volunteer liar '' --lie 100
await liar 'Computed task'
"$sheaf" client finish --data "$folder/liar" >/dev/null

echo "Two honest volunteers join: one with the fastest kernels, one with $KERNELS."
volunteer first ''
volunteer second "$KERNELS"
"$sheaf" job watch "$id" | tee "$folder/job.txt"
grep -q 'of them rejected' "$folder/job.txt" || fail "The liar was not found."
"$sheaf" job fetch "$id" --out "$folder/results" --gather "$folder" >/dev/null

if [ -z "$root" ]; then
	echo "The same job runs without a cluster."
	root=$("$sheaf" job run "$job" --json | values result_root | tail -n 1)
	[ -n "$root" ] || fail "sheaf job run gave no root."
fi
"$sheaf" verify "$folder/results" --root "$root"
echo "The liar was found, and the results have the root $root."
print_bytes_sent
