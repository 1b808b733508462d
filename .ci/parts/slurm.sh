# shellcheck shell=bash
# The backfill recipe under Debian's Slurm.

set_up() {
  need jq iproute2
  need_sheaf
  fetch_lists
  uses apt-cache show --no-all-versions slurm-wlm
  once slurm flock "$BUILT/apt.lock" deploy/slurm/unpack.sh "$BUILT/slurm"
}

check short preemption "$NODE $AGENT $JOBS" deploy/slurm
preemption() {
  set_up
  step "20 allocations of one site finish a job, and half of them are preempted"
  deploy/slurm/check.sh "$BUILT/slurm" "$BUILT/sheaf"
}

check long no_spare_attempt "$NODE $AGENT" deploy/slurm
no_spare_attempt() {
  set_up
  step "the same with no attempt to spare"
  deploy/slurm/check.sh "$BUILT/slurm" "$BUILT/sheaf" 2
}
