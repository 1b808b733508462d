# shellcheck shell=bash
# Crashes and partitions.

check short kills "$NODE $AGENT $LIBRARY $HARNESS"
kills() {
  need_lab
  step "a short chain, timed"
  "$BUILT/sheaf-lab" bench chain --rounds 10 --jobs 20 --json | tail -n 1

  step "kill -9, three rounds"
  "$BUILT/sheaf-lab" bench kill --rounds 3 --json | tail -n 1
}

check short demo "$NODE $AGENT $LIBRARY $HARNESS" lab/demo
demo() {
  need_sheaf
  step "the README's demo, with its cheater and its leader's failure"
  "$BUILT/sheaf" demo --json | tail -n 1
}

check long histories "$NODE $HARNESS" test:lab/histories
histories() {
  step "histories under faults: 105 in virtual time, 4 of real processes"
  tests ./lab/histories -run TestLinearizable -args -histories=7
  tests ./cmd/sheaf -run 'TestLinearizableProcesses|TestStoppedLeader' -args -process-histories=2 -stopped-rounds=2 -stopped-for=10s
}

check long sick_nodes "$NODE $HARNESS"
sick_nodes() {
  step "sick nodes: frozen and full disks, SIGSTOP, no descriptors, a stuck view"
  need e2fsprogs mount util-linux
  tests ./cmd/sheaf -run TestSick -args -sick
}

check long pairs "$OPERATOR $AGENT $JOBS" test:lab/pairs
pairs() {
  need e2fsprogs mount util-linux
  need_sheaf
  step "every pair of faults: health is true, and its advice works"
  tests ./lab/pairs -v -parallel 10 -args -sheaf "$BUILT/sheaf"
}

check long crashing_nodes test:coordinator/{consensus,state}
crashing_nodes() {
  step "a crash at every write, and more random logs"
  tests -run 'EveryStep|UnderChaos' ./coordinator/{consensus,state} -args -long
}

check long damaged_files test:publisher test:storage/{dir,segments} test:internal/wasm "$SANDBOX"
damaged_files() {
  step "a crash at every write, and every byte changed"
  tests -run 'EveryStep|EveryFlippedByteIsFound' ./publisher ./storage/{dir,segments} -args -long
  tests ./internal/wasm -run TestMutatedPrograms -args -mutations=40
}

check long killed_programs "$SANDBOX"
killed_programs() {
  step "programs killed 30 times each, and going on; native ones for an ordinary user"
  tests ./internal/sandbox -run 'TestKilledAtAnyMoment|TestNativeAsAnOrdinaryUser' -args -kills=30 -long
}

check long planted test:internal/planted test:lab/histories test:coordinator/{consensus,state} test:storage/{dir,segments,volumes} test:coordinator/blobs test:lab/coordinatortest
planted() {
  step "the checkers see: planted bugs"
  go vet -tags "planted,$TAGS" ./internal/planted ./coordinator/state
  tests -tags "planted,$TAGS" ./internal/planted
}
