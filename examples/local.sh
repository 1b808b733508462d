# shellcheck shell=sh
# local.sh is for scripts that run a cluster of their own on this machine. They
# read it with ".", and call begin first. What they start ends when they do.
#
# SHEAF names the program, and PORT the first of some free ports (7721). KERNELS
# names other kernels than the fastest, for volunteers that are to differ: avx2
# where the processor has it, else plain.

sheaf=${SHEAF:-sheaf} port=${PORT:-7721}
if grep -qsw avx2 /proc/cpuinfo; then : "${KERNELS:=avx2}"; else : "${KERNELS:=plain}"; fi

fail() {
	echo "$0: $*" >&2
	exit 1
}

# begin FOLDER makes the folder, which gets all data and logs.
begin() {
	command -v "$sheaf" >/dev/null || fail "There is no program $sheaf. Build it with go build ./cmd/sheaf, and set SHEAF=./sheaf."
	mkdir -- "$1"
	folder=$(CDPATH='' cd -- "$1" && pwd)
	export XDG_DATA_HOME="$folder/home" XDG_CACHE_HOME="$folder/cache" SHEAF_SERVER="http://127.0.0.1:$port"
	export SHEAF_EAGER=1 # somebody waits, so tasks do not give way to all else on the machine
	started=
	trap stop_all EXIT
	trap 'exit 1' HUP INT TERM
}

# stop_all stops everything that was started.
stop_all() {
	# shellcheck disable=SC2086 # $started is a list
	kill $started 2>/dev/null || true
	wait
}

# start NAME COMMAND... runs a command in the background, with NAME.log and NAME.pid.
start() {
	name=$1
	shift
	"$@" >"$folder/$name.log" 2>&1 &
	started="$started $!"
	echo $! >"$folder/$name.pid"
}

# await NAME TEXT waits until what was started has written a text into its log.
await() {
	until grep -qs "$2" "$folder/$1.log"; do
		kill -0 "$(cat "$folder/$1.pid")" 2>/dev/null || fail "$1 has ended: $(tail -n 3 "$folder/$1.log")"
		sleep 0.2
	done
}

# coordinator NAME PORT FLAG... takes this port and the next.
coordinator() {
	name=$1 listen=127.0.0.1:$2 raft=127.0.0.1:$(($2 + 1))
	shift 2
	start "$name" "$sheaf" coordinator --name "$name" --data "$folder/$name" --listen "$listen" --raft "$raft" "$@"
	await "$name" 'sheaf client --join'
}

# volunteer NAME KERNELS [FLAG...]
volunteer() {
	name=$1 kernels=$2
	shift 2
	"$sheaf" client set on_battery=yes metered=yes cores_in_use=any celsius=any --data "$folder/$name" >/dev/null
	start "$name" env SHEAF_KERNELS="$kernels" "$sheaf" client --join "$SHEAF_SERVER" --data "$folder/$name" \
		--account "$folder/$name.key" --allow all --cores 1 "$@"
}

# values NAME prints each text or number that has this name in the JSON that it reads.
values() { grep -o "\"$1\":\"\{0,1\}[a-z0-9]*" | sed 's/.*[:"]//'; }

# submit JOB_FILE sets id.
submit() {
	id=$("$sheaf" job submit "$1" --json | values job | head -n 1)
	[ -n "$id" ] || fail "$1 was not submitted."
}

# digest FILE prints its SHA-256.
digest() { if command -v sha256sum >/dev/null; then sha256sum; else shasum -a 256; fi <"$1" | cut -d ' ' -f 1; }
