# shellcheck shell=bash
# The backfill recipe under Debian's Slurm.

short() {
  step "20 allocations of one site finish a job, and half of them are preempted"
  need jq iproute2
  fetch_lists
  flock "$BUILT/apt.lock" deploy/slurm/unpack.sh "$BUILT/slurm"
  deploy/slurm/check.sh "$BUILT/slurm" "$BUILT/sheaf"

  step "the same with no attempt to spare"
  deploy/slurm/check.sh "$BUILT/slurm" "$BUILT/sheaf" 2
}
