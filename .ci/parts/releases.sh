# shellcheck shell=bash
# A real release, and every way to install Sheaf.

short() {
  step "a release for all systems; the README's sweep after each way to install"
  need_compilers
  need systemd curl qemu-user-static gcc-aarch64-linux-gnu libc6-dev-arm64-cross
  # git is first, so that with empty caches pip itself has to build the runtime.
  DIST=$BUILT/dist PLATFORMS="linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64" deploy/check.sh git go wheel tarball package demo

  step "the release's program for arm64 starts"
  qemu-aarch64-static "$BUILT/dist/sheaf-linux-arm64" version
}

long() {
  step "a release fails if an embedded file is stale"
  need_compilers
  deploy/check.sh stale

  step "updates of a running client, and updates killed 30 times"
  tests ./cmd/sheaf -run TestUpdateOfARunningClient -args -long
  tests ./client/update -run TestKilledAtAnyMoment -args -kills=30
}
