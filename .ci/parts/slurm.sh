# shellcheck shell=bash
# The backfill recipe under Debian's Slurm.

need jq iproute2
fetch_lists
[ -d "$BUILT/slurm" ] || flock "$BUILT/apt.lock" deploy/slurm/unpack.sh "$BUILT/slurm"

short() {
  step "20 allocations of one site finish a job, and half of them are preempted"
  deploy/slurm/check.sh "$BUILT/slurm" "$BUILT/sheaf"
}

long() {
  step "the same with no attempt to spare"
  deploy/slurm/check.sh "$BUILT/slurm" "$BUILT/sheaf" 2
}
