# shellcheck shell=bash
# Races, crashes and partitions.

need gcc libc6-dev

# The race detector makes everything five to ten times slower. Left out are tests that do one
# thing after the other very often: damage at every bit, a crash at every write, programs of every
# kind. With the detector in it the process that starts a native program runs out of memory now and then.
race() {
  local many='TestEveryFlipped|AtEveryStep|TestDamaged|TestIndexAgainstMap|TestBuildLineIndexRefuses|TestNodeThatLostAPartIsRefused|TestBackupIsWholeOrFoundOut'
  many="$many|TestStuckHostPinsNoChunk|TestSealedJobIsStillThere|TestJobsWithABoundEnd|TestKilledAtAnyMoment|TestBeginningsCount|TestNoMoreThanOneInterval"
  many="$many|TestOutcomes|TestNothingEscapes|TestNative|TestLimitOn|TestExtreme|StateOfATrail|StatesOfATrail|TestPieces|TestLarge|TestSeedDecides|TestEveryProgram"
  many="$many|TestErrata|TestACorrectionMarks|TestBackEnds|TestProductsHave|$(scripts backup check checkpoint compare dispute help image kernels large load log mistakes native members proof sandbox segment sim story)"
  CGO_ENABLED=1 tests -race -short -run . -skip "$many" "$@" # -run includes the slow tests
}

short() {
  step "a short chain, timed"
  "$BUILT/sheaf" bench chain --rounds 10 --jobs 20 --json | tail -n 1

  step "kill -9, three rounds"
  "$BUILT/sheaf" bench kill --rounds 3 --json | tail -n 1
}

long() {
  step "race detector, in all packages that start goroutines"
  quiet='/(task|task/charter|task/sheaves|validation|examples|examples/mnist/tests|deploy/python|publisher/(params|table|plot)|internal/(wasm|carbon|native)|internal/lab/(wasmtest|statebench|trust|fleet|virtual|script|volunteers)|coordinator/(state|schedule|ledgerlog/audit)|client/(plan|update)|internal/sandbox/wasi)$'
  mapfile -t packages < <(go list ./... | grep -vE "$quiet")
  race -timeout 30m "${packages[@]}"

  step "histories under faults: 105 in virtual time, 4 of real processes"
  tests ./internal/lab/histories -run TestLinearizable -args -histories=7
  tests ./cmd/sheaf -run 'TestLinearizableProcesses|TestStoppedLeader' -args -process-histories=2 -stopped-rounds=2 -stopped-for=10s

  step "sick nodes: frozen disks, SIGSTOP, no descriptors, a stuck view"
  need e2fsprogs mount util-linux
  tests -timeout 20m ./cmd/sheaf -run TestSick -args -sick

  step "a crash at every write, every byte changed, more random logs"
  tests -run 'EveryStep|EveryFlippedByteIsFound|UnderChaos' ./coordinator/{consensus,state} ./publisher ./storage/{dir,segments} -args -long
  tests ./internal/wasm -run TestMutatedPrograms -args -mutations=40

  step "programs killed 30 times each, and going on; native ones for an ordinary user"
  tests ./internal/sandbox -run 'TestKilledAtAnyMoment|TestNativeAsAnOrdinaryUser' -args -kills=30 -long

  step "the checkers see: planted bugs"
  go vet -tags planted ./internal/planted ./coordinator/state
  tests -tags planted ./internal/planted
}
