# shellcheck shell=bash
# Upgrades from each released commit.

from() { # COMMIT PATTERN
  released "$1"
  tests ./cmd/sheaf -run "$2" -args -long -released "$RELEASED/$1/sheaf"
}

short() {
  for release in "$FIRST_RELEASE" "$LAST_RELEASE"; do
    step "from $release, one machine at a time, and back"
    from "$release" 'TestOldAndNewProgramsMeet|TestRollingUpgrade/from'
  done

  version3=3934e8fc # the release of the last cluster version that has a golden log
  step "$version3 reads the same state from a log"
  released "$version3"
  go test -C "$RELEASED/$version3" -c -o "$BUILT/state.test" ./coordinator/state
  tests ./coordinator/state -run TestTheLastReleaseReadsTheSame -args -released "$BUILT/state.test"
}

long() {
  step "a year of operation, and an upgrade to a future version"
  from "$FIRST_RELEASE" 'TestAYearOfOperation|TestRollingUpgrade/to'
}
