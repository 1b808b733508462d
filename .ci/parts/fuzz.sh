# shellcheck shell=bash
# Every fuzz target, for a minute. Their seeds and earlier findings run in the part tests.

fuzz() { # DIRECTORY BINARY TARGET
  if (cd "$1" && "$2" -test.run '^$' -test.fuzz "^$3\$" -test.fuzztime 1m -test.fuzzminimizetime 10x \
    -test.fuzzcachedir "$TOOLS/fuzz") >"$OUTPUT/fuzz.log" 2>&1; then return; fi
  # Go's fuzzing sometimes reports its own end of time as a failure; a real one
  # names the input that failed.
  if grep -q '^ *context deadline exceeded$' "$OUTPUT/fuzz.log" && ! grep -q -e 'Failing input' -e 'panic:' "$OUTPUT/fuzz.log"; then return; fi
  cat "$OUTPUT/fuzz.log"
  exit 1
}

packages_in() { git grep --untracked -l '^func Fuzz' -- "$@" | xargs dirname | sort -u; }

inputs_in() { packages_in "$@" | sed 's/^/test:/' | xargs; }

fuzz_in() {
  local package target targets
  for package in $(packages_in "$@"); do
    step "$package"
    go test -c -vet=off -fuzz=. -o "$OUTPUT/fuzz.test" "./$package"
    targets=$(env --chdir "$package" "$OUTPUT/fuzz.test" -test.list '^Fuzz')
    for target in $targets; do fuzz "$package" "$OUTPUT/fuzz.test" "$target"; done
  done
  rm "$OUTPUT/fuzz.test"
}

check long coordinator "$(inputs_in coordinator lab)"
coordinator() { fuzz_in coordinator lab; }

check long client "$(inputs_in client addons/{batch,desktop})"
client() { fuzz_in client addons/{batch,desktop}; }

check long publisher "$(inputs_in publisher addons/{cpython,environments,porting,python,slurm,tables})"
publisher() { fuzz_in publisher addons/{cpython,environments,porting,python,slurm,tables}; }

elsewhere=('*_test.go' ':!'{coordinator,lab,client,publisher,addons/{batch,cpython,desktop,environments,porting,python,slurm,tables}})
check long others "$(inputs_in "${elsewhere[@]}")"
others() { fuzz_in "${elsewhere[@]}"; }
