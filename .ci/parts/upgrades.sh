# shellcheck shell=bash
# Upgrades from each release: node by node from the last, and with a stop from the others.

from() { # VERSION PATTERN
  released "$1"
  tests ./cmd/sheaf -run "$2" -args -long -released "$RELEASED/$1/sheaf"
}

check short rolling "$OPERATOR $AGENT $HARNESS" test:coordinator/state
rolling() {
  last=$(releases | tail -n 1)
  step "from $last, one machine at a time, and back"
  from "$last" 'TestOldAndNewProgramsMeet|TestMixedTimings|TestMixedClusterHealth|TestRollingUpgrade/from'
  from "$last" TestRescueUnderLoad/released

  step "the manual of $last"
  from "$last" TestReleasedManualHolds

  step "$last reads the same state from a log"
  go test -C "$RELEASED/$last" -vet=off -c -o "$BUILT/state.test" ./coordinator/state
  version=$(sed -n 's/^const current uint16 = //p' "$RELEASED/$last/coordinator/state/command.go")
  tests ./coordinator/state -run TestTheLastReleaseReadsTheSame -args -released "$BUILT/state.test" -released-version "$version"
}

check long stopped "$OPERATOR $AGENT $HARNESS" .ci/releases.txt
stopped() {
  for release in $(releases | head -n -1); do
    step "from $release: stop, upgrade and start"
    from "$release" TestStoppedUpgrade
  done
}

check long year "$OPERATOR $AGENT $HARNESS" .ci/releases.txt
year() {
  step "a year of operation, and an upgrade to a future version"
  from "$(releases | tail -n 1)" 'TestAYearOfOperation|TestRollingUpgrade/to'
}
