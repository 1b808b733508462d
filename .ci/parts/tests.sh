# shellcheck shell=bash
# The Go tests that need no flag.

need_compilers

short() {
  need mesa-vulkan-drivers libvulkan1 vulkan-validationlayers # lavapipe plays the graphics card
  need dbus-daemon                                            # whether somebody uses a machine is asked of a real message bus
  need systemd binutils llvm-14 zsh fish

  read -ra command < <(sed -n 's/^    \(go test .*\)$/\1/p' README.md)
  step "${command[*]} (from the README)"
  "$BUILT/stricttest" .ci/skips.txt "${command[@]}"

  step "the slow tests, which that command skips"
  mapfile -t packages < <(git grep -l 'slow.Test(t)$' -- '*_test.go' | sed 's|^|./|; s|/[^/]*$||' | sort -u)
  mapfile -t slow < <(git grep -l '^\[!slow\] skip' -- cmd/sheaf/testdata/script | xargs basename -s .txt)
  tests -run "$(marked 'slow.Test(t)' '*_test.go')|$(scripts "${slow[@]}")" ./cmd/sheaf "${packages[@]}"
}

long() {
  step "tests that take seconds each"
  packages=(./examples/mnist/tests ./internal/lab/{coordinatortest,trust,volunteers} ./internal/wasm ./publisher/cpython ./validation)
  tests -run "$(marked 'needsLong(t)' "${packages[@]}")" "${packages[@]}" -args -long
}
