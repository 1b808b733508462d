# shellcheck shell=bash
# The race detector. Go's test cache limits it to the packages that have changed since it last ran, or that import one.

# The race detector makes everything five to ten times slower. Left out are tests that do one
# thing after the other very often: damage at every bit, a crash at every write, programs of every
# kind. With the detector in it the process that starts a native program runs out of memory now and then.
race() {
  local many='TestEveryFlipped|AtEveryStep|TestDamaged|TestIndexAgainstMap|TestBuildLineIndexRefuses|TestNodeThatLostAPartIsRefused|TestBackupIsWholeOrFoundOut'
  many="$many|TestStuckHostPinsNoChunk|TestSealedJobIsStillThere|TestJobsWithABoundEnd|TestKilledAtAnyMoment|TestBeginningsCount|TestNoMoreThanOneInterval"
  many="$many|TestOutcomes|TestNothingEscapes|TestNative|TestLimitOn|TestExtreme|StateOfATrail|StatesOfATrail|TestPieces|TestLarge|TestSeedDecides|TestEveryProgram"
  many="$many|TestErrata|TestACorrectionMarks|TestProductsHave|TestDocumentedLimits|$(scripts backup check checkpoint compare dispute gpu help image kernels large load log mistakes native members proof sandbox segment sim story)"
  many="$many|$(scripts bench commons finding peers power rescue restore_identity steer)"
  many="$many|TestTutorial|$(scripts array array_setup array_warnings models module python readme requests serve split)" # these compile large runtimes
  CGO_ENABLED=1 cached_tests -race -short -run . -skip "$many" "$@" # -run includes the slow tests
}

# Packages that start no goroutine.
quiet='/(task|task/charter|task/sheaves|validation|examples|examples/mnist/tests|deploy/python|publisher/(params|table)|internal/(wasm|carbon|sandbox/native)|lab/(wasmtest|statebench|trust|fleet|virtual|script|volunteers)|coordinator/(state|schedule)|client/plan|addons/(commons/audit|desktop/settings|desktop/sharing/division|desktop/update|tables/plot)|internal/sandbox/wasi)$'
core='/sheaf/(client|coordinator|storage|internal/remote|publisher/referee)(/|$)'

# race_in GREP-ARGUMENT...: tests the packages whose paths grep selects.
race_in() {
  need_compilers
  need libc6-dev dbus-daemon systemd binutils llvm-14 zsh fish
  # By default, each of the scripts' commands would sleep for a second, and a race in a background process would go unnoticed.
  export GORACE='atexit_sleep_ms=0 halt_on_error=1'
  GORACE+=" clear_shadow_mmap_threshold=$((32 << 20))" # mapping new shadow memory for every buffer is slower than clearing it
  mapfile -t packages < <(go list ./... | grep -vE "$quiet" | grep -E "$@")
  race "${packages[@]}"
}

check short detector . 'except:*.md' except:docs except:.ci
detector() {
  step "the coordinator, the client, the stores and the referee"
  race_in "$core"
  CGO_ENABLED=1 cached_tests -race -run TestFrozenState ./coordinator/state # its only test with two goroutines
}

check long clusters . 'except:*.md' except:docs except:.ci
clusters() {
  step "whole clusters, the commands and the add-ons"
  race_in --invert-match "$core"
}
