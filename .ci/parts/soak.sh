# shellcheck shell=bash
# Every load at once, while coordinators fail.

# Its faults and deadlines follow the wall clock, so other checks must not starve the cluster.
check long upgraded --alone "$OPERATOR $AGENT $HARNESS" go:lab/soak .ci/releases.txt
upgraded() {
  last=$(releases | tail -n 1)
  need_lab
  step "five minutes, beginning with an upgrade from $last"
  need e2fsprogs mount util-linux
  released "$last"
  tests ./lab/processes -args -long
  "$BUILT/sheaf-lab" bench soak --for 5m --upgrade-from "$RELEASED/$last/sheaf"
}
