# shellcheck shell=bash
# A cluster replaces a BOINC project's server.

check short clients "$NODE $HARNESS" go:addons/boinc lab/boinctest lab/trials/orbit
clients() {
  need boinc-client gcc libc6-dev
  need_lab
  step "BOINC's own clients carry on, one with an account key and one with a weak key"
  "$BUILT/sheaf-lab" bench boinc-client move
}
