# shellcheck shell=bash
# wasmtime, linked as in releases, against wazero.

as_released=(-tags "wasmtime,$TAGS" -ldflags "-linkmode external -extldflags -static")
export CGO_ENABLED=1 CC=x86_64-linux-gnu-gcc

check short agreement "$SANDBOX"
agreement() {
  step "recorded, hostile and generated programs on every engine"
  need gcc libc6-dev
  go vet "${as_released[@]}" ./internal/sandbox
  tests "${as_released[@]}" -run 'TestOutcomes|TestTraps|TestNothingEscapes|TestCodeIsKept|Wasmtime' ./internal/sandbox -args -edges 300
}

check long arm64 "$SANDBOX"
arm64() {
  step "both engines on an emulated arm64"
  need qemu-user-static gcc-aarch64-linux-gnu libc6-dev-arm64-cross
  tests "${as_released[@]}" -run 'TestArm64Conforms|TestArm64Agrees' ./internal/sandbox -args -arm64
}

check long wasmtime "$SANDBOX"
wasmtime() {
  step "the whole sandbox with wasmtime"
  need gcc libc6-dev
  need_node
  tests "${as_released[@]}" -skip 'TestArm64|TestKilled' ./internal/sandbox -args -long -edges 2000
}
