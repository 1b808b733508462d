# shellcheck shell=bash
# What the checks in this directory share. They run from the repository's root, with sheaf on PATH.
if [ $PPID != 1 ] || [ -z "${WORK-}" ]; then exec .ci/kubernetes/isolate.sh "$0" "$@"; fi
trap '[ $? = 0 ] || { diagnose; tail -n 8 "$WORK"/*.log | cut -c -400; }' EXIT

diagnose() { :; }

step() { printf '\n--- %3d s  %s\n' "$SECONDS" "$*"; }

fail() {
  echo "$*" >&2
  exit 1
}

# daemon COMMAND...: runs until the check ends.
daemon() { "$@" >"$WORK/$1.log" 2>&1 & }

# await COMMAND...: repeats it for up to four minutes.
await() {
  local deadline=$((SECONDS + 240))
  until "$@" >"$WORK/said" 2>&1; do
    [ $SECONDS -lt $deadline ] || fail "timed out: $*: $(cat "$WORK/said")"
    sleep 1
  done
  cat "$WORK/said"
}

# machines N: the cluster has that many machines that are not retired.
machines() { sheaf operator machines --json | jq -se "length == $1" >/dev/null; }

# compute: has the volunteers count the primes below a million, and verifies the results.
compute() {
  local dir
  dir=$(mktemp -d -p "$WORK")
  cp examples/primes/{count,sum}.wasm "$dir"
  sed "s/to: 100000000, step: 2000000/to: 1000000, step: 125000/; s/replicate: 2/replicate: 1/; s/^seed: .*/seed: $SECONDS/" examples/primes/job.yaml >"$dir/job.yaml"
  timeout 240 sheaf job submit "$dir/job.yaml" --watch >"$WORK/job.log"
  sheaf job fetch primes --out "$dir/results" >>"$WORK/job.log"
  sheaf verify "$dir/results" >>"$WORK/job.log"
  grep -rIhw 78498 "$dir/results" || fail "the job's result is wrong"
}
