# shellcheck shell=bash
# Other CPUs, systems and networks. In every run, the part releases builds for them, and the part engines emulates arm64.

long() {
  step "vet and staticcheck for Windows and macOS"
  need_staticcheck
  for system in windows/amd64 darwin/arm64; do
    GOOS=${system%/*} GOARCH=${system#*/} go vet ./...
    mapfile -t packages < <(packages_for "${system%/*}")
    GOOS=${system%/*} GOARCH=${system#*/} "$TOOLS/staticcheck" -checks=inherit,-U1000 "${packages[@]}" # what Linux uses is unused here
  done

  step "matrix products give the same results in every way"
  need qemu-user-static
  GOARCH=arm64 go vet ./internal/matrix
  GOARCH=arm64 tests -exec qemu-aarch64-static ./internal/matrix
  tests -timeout 30m -run TestProductsHave ./internal/sandbox -args -arm64 -long -products 100000

  step "clusters on slow, long and lossy lines"
  need iproute2
  tests -timeout 20m ./internal/lab/lines -run . -args -long -duration 30s
}
