# shellcheck shell=bash
# The Go tests that need no flag.

need_tools() {
  need_compilers
  need dbus-daemon # whether somebody uses a machine is asked of a real message bus
  need systemd binutils llvm-14 zsh fish
  need_sheaf # or two checks would compile the same packages
}

check short quick --always .
quick() {
  need_tools
  read -ra arguments < <(sed -n 's/^    go test //p' README.md)
  step "go test ${arguments[*]} (from the README)"
  cached_tests "${arguments[@]}"
}

check short slow --always .
slow() {
  need_tools
  need_vulkan
  step "the slow tests, which that command skips"
  mapfile -t packages < <(git grep --untracked -l 'slow.Test(t)$' -- '*_test.go' | sed 's|^|./|; s|/[^/]*$||' | sort -u)
  mapfile -t slow < <(git grep --untracked -l '^\[!slow\] skip' -- cmd/sheaf/testdata/script | xargs basename -s .txt)
  cached_tests -run "$(marked 'slow.Test(t)' '*_test.go')|$(scripts "${slow[@]}")" ./cmd/sheaf "${packages[@]}"
}

long_tests() {
  need_compilers
  step "tests that take seconds each"
  tests -run "$(marked 'needsLong(t)' "$@")" "$@" -args -long
}

check long simulations test:lab/{coordinatortest,trust} examples/scenarios
simulations() { long_tests ./lab/{coordinatortest,trust}; }

check long libraries test:{examples/mnist/tests,lab/volunteers,internal/wasm,addons/cpython,validation,publisher/lineage} examples "$SANDBOX"
libraries() { long_tests ./examples/mnist/tests ./lab/volunteers ./internal/wasm ./addons/cpython ./validation ./publisher/lineage; }

check long s3 test:addons/s3 "$NODE $HARNESS"
s3() {
  step "the tests of buckets, against a real S3 server"
  install_tool github.com/versity/versitygw/cmd/versitygw@v1.8.0
  export SHEAF_S3_SERVER=$TOOLS/versitygw
  tests ./addons/s3 -run .
  tests ./cmd/sheaf -run 'Bucket|SignedPlaces'
}
