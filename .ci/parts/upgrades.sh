# shellcheck shell=bash
# Upgrades from each release.

from() { # VERSION PATTERN
  released "$1"
  tests ./cmd/sheaf -run "$2" -args -long -released "$RELEASED/$1/sheaf"
}

check short rolling "$OPERATOR $AGENT $HARNESS" test:coordinator/state
rolling() {
  for release in $(releases); do
    step "from $release, one machine at a time, and back"
    from "$release" 'TestOldAndNewProgramsMeet|TestMixedTimings|TestRollingUpgrade/from'
    from "$release" TestRescueUnderLoad/released
  done

  last=$(releases | tail -n 1)
  step "health in a cluster with nodes of $last"
  from "$last" TestMixedClusterHealth

  step "$last reads the same state from a log"
  go test -C "$RELEASED/$last" -vet=off -c -o "$BUILT/state.test" ./coordinator/state
  version=$(sed -n 's/^const current uint16 = //p' "$RELEASED/$last/coordinator/state/command.go")
  tests ./coordinator/state -run TestTheLastReleaseReadsTheSame -args -released "$BUILT/state.test" -released-version "$version"
}

check long year "$OPERATOR $AGENT $HARNESS"
year() {
  step "a year of operation, and an upgrade to a future version"
  from 0.1.0 'TestAYearOfOperation|TestRollingUpgrade/to'
}
