# shellcheck shell=bash
# Other CPUs, systems and networks. The part releases builds for them, and the part engines emulates arm64.

check short builds "$ALL_GO"
builds() {
  step "the programs compile for Windows and macOS"
  for system in windows/amd64 darwin/arm64; do
    GOOS=${system%/*} GOARCH=${system#*/} go build -gcflags='all=-N -l -dwarf=false' ./cmd/... # nothing runs them, so optimizing would be wasted
  done
}

check long vet "$ALL_GO"
vet() {
  export GOGC=400 GOMEMLIMIT=4GiB
  step "vet and staticcheck for Windows and macOS"
  need_staticcheck
  for system in windows/amd64 darwin/arm64; do
    GOOS=${system%/*} GOARCH=${system#*/} go vet ./...
    mapfile -t packages < <(packages_for "${system%/*}")
    GOOS=${system%/*} GOARCH=${system#*/} "$TOOLS/staticcheck" -checks=inherit,-U1000 "${packages[@]}" # what Linux uses is unused here
  done
}

check long products test:internal/matrix test:internal/tensor test:internal/tensor/sample internal/matrix/browser "$SANDBOX"
products() {
  need_node
  step "matrix products and tensors give the same results in every way"
  need qemu-user-static
  GOARCH=arm64 go vet ./internal/matrix ./internal/tensor
  GOARCH=arm64 tests -exec qemu-aarch64-static ./internal/matrix ./internal/tensor/...
  tests -run TestProductsHave ./internal/sandbox -args -arm64 -long -products 100000
}

check long lines --alone lab/lines ':(glob)coordinator/*.go' coordinator/{blobs,consensus,uplink,peers,uploads} addons/monitoring/exporter go:internal/remote
lines() {
  step "clusters on slow, long and lossy lines"
  need iproute2
  tests ./lab/lines -run . -args -long -duration 30s
}
