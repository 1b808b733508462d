# shellcheck shell=bash
# Every fuzz target, for a few seconds. Their seeds and earlier findings run in the part tests.

fuzz() { # PACKAGE BINARY TARGET
  if (cd ".${1#github.com/sheafgrid/sheaf}" && "$2" -test.run '^$' -test.fuzz "^$3\$" -test.fuzztime 2s -test.fuzzminimizetime 10x \
    -test.fuzzcachedir "$TOOLS/fuzz") >"$TOOLS/fuzz.log" 2>&1; then return; fi
  # Go's fuzzing sometimes reports its own end of time as a failure; a real one
  # names the input that failed.
  if grep -q '^ *context deadline exceeded$' "$TOOLS/fuzz.log" && ! grep -q -e 'Failing input' -e 'panic:' "$TOOLS/fuzz.log"; then return; fi
  cat "$TOOLS/fuzz.log"
  exit 1
}

long() {
  step "each target"
  go list ./... | while read -r package; do
    targets=$(grep -rhos '^func Fuzz[A-Za-z0-9]*' ".${package#github.com/sheafgrid/sheaf}"/*_test.go | sed 's/^func //' | sort -u || true)
    [ -n "$targets" ] || continue
    echo "$package" "$targets"
    go test -c -fuzz=. -o "$TOOLS/fuzz.test" "$package"
    for target in $targets; do fuzz "$package" "$TOOLS/fuzz.test" "$target"; done
  done
}
