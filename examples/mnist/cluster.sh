#!/bin/sh
# cluster.sh trains a network on a cluster of its own, on this machine: three
# coordinators and five volunteers, of whom one lies. It prints the curve, the last
# model's digest and the chain's root, and fails unless the liar is found.
#
#   examples/mnist/cluster.sh [OPTION...] federated|evolution FOLDER
#
#   --rounds N    so many rounds, instead of those in job.yaml
#   --kill        kill the leader and a volunteer halfway, in the middle of a round
#   --cache       volunteers download through nginx; print the bytes that each node sent
#   --freeze      freeze the disk of one coordinator; needs root, and excludes --kill
#   --root ROOT   fail unless the chain has this root
#
# FOLDER must be new. It gets curve.csv, the results and all logs. ../local.sh
# explains SHEAF, KERNELS and PORT; seven ports must be free.

set -eu

here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
# shellcheck source=examples/local.sh
. "$here/../local.sh"
examples=$here/..
# shellcheck source=examples/three.sh
. "$examples/three.sh"

usage() {
	echo "usage: $0 [--rounds N] [--kill | --freeze] [--cache] [--root ROOT] federated|evolution FOLDER" >&2
	exit 2
}

rounds='' kill=no root=''
while [ $# -gt 2 ]; do
	case $1 in
	--rounds) rounds=$2 && shift ;;
	--root) root=$2 && shift ;;
	--kill) kill=yes ;;
	--cache) cache=yes ;;
	--freeze) freeze=yes ;;
	*) usage ;;
	esac
	shift
done
[ "$kill,$freeze" != yes,yes ] || usage # the cluster would have no majority
case $#,${1-} in 2,federated | 2,evolution) example=$here/../$1 ;; *) usage ;; esac
: "${rounds:=$(sed -n 's/^rounds: //p' "$example/job.yaml")}"
case $rounds in 0* | *[!0-9]*) usage ;; esac

show() { "$sheaf" job show "$1" --json; }

# copy_job lays the job out in the folder, with its number of rounds.
copy_job() {
	mkdir "$folder/job"
	cp "$example"/*.wasm "$folder/job"
	ln -s "$here" "$folder/mnist"
	sed "s/^rounds: .*/rounds: $rounds/" "$example/job.yaml" >"$folder/job/job.yaml"
}

leader() {
	operator health --json | grep -o '"leader":"node-[123]"' | cut -d '"' -f 4
}

# kill_halfway waits until a round in the middle has accepted some results, but not all.
kill_halfway() {
	while view=$(show "$id") && [ "$(echo "$view" | values state | head -n 1)" = running ]; do
		round=$(($(echo "$view" | values rounds | head -n 1) + 1))
		if [ "$round" -le $((rounds / 2)) ]; then
			sleep 0.3
			continue
		fi
		victim=$(leader) || continue
		job=$(echo "$view" | values job | sed -n "$((round + 1))p")
		if [ -n "$job" ] && show "$job" | grep -q '"progress":{"level":0,"accepted":[1-5],'; then
			kill -KILL "$(cat "$folder/$victim.pid")" "$(cat "$folder/volunteer-1.pid")"
			echo "Killed the leader, $victim, and volunteer-1 in round $round."
			return
		fi
	done
	fail "The rounds ended before anybody could be killed. Ask for more rounds."
}

count_wrong() {
	for job in $(show "$id" | values job | tail -n +2); do
		show "$job" | values wrong
	done | awk '{ sum += $1 } END { print sum + 0 }'
}

begin "$2"
"$here/fetch.sh"
copy_job
start_cluster
began=$(date +%s)
submit "$folder/job"
freeze_disk

echo "The liar computes first, so that it is sure to get a task."
volunteer liar '' --lie 100
await liar 'Computed task'
echo "Four honest volunteers join: two with the fastest kernels, two with $KERNELS."
volunteer volunteer-1 ''
volunteer volunteer-2 ''
volunteer volunteer-3 "$KERNELS"
volunteer volunteer-4 "$KERNELS"

"$sheaf" job watch "$id" &
watch=$! started="$started $!"
if [ "$kill" = yes ]; then kill_halfway; fi
wait "$watch" || fail "The rounds did not all end well. The logs are in $folder."
seconds=$(($(date +%s) - began))

wrong=$(count_wrong)
"$sheaf" job table "$id" --csv "$folder/curve.csv"
"$sheaf" job fetch "$id" --out "$folder/results" >/dev/null
: "${root:=$(show "$id" | values result_root)}"
"$sheaf" verify "$folder/results" --root "$root"
echo
echo "Last round:     $(cat "$folder/results/result/stdout")"
echo "Last model:     $(digest "$folder/results/result/out/model.bin")"
echo "Chain's root:   $root"
echo "Wrong results:  $wrong refused"
echo "Time:           $seconds s for $rounds rounds"
print_bytes_sent
[ "$wrong" -gt 0 ] || fail "The liar was not found."
