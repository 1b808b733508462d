# shellcheck shell=bash
# A real release, and every way to install Sheaf.

check short embedded deploy/check-embedded.sh go:deploy/licenses internal/{licenses,matrix} examples lab/kernels addons/gpu publisher/{numeric,toolchain}
embedded() {
  need_compilers
  need_vulkan
  need_sheaf # or two checks would compile the same packages
  step "the examples, kernels and licenses in the program match their sources"
  deploy/check-embedded.sh
}

check long installing "$PYTHON $AGENT" deploy examples README.md .go-version go:addons/desktop/update go:cmd/sheaf-{gpu,tray} go:addons/site/sheaf-tab internal/{licenses,matrix} \
  addons/{gpu,manual,site/tab} lab/{kernels,demo} publisher/numeric addons/site/give.go go:addons/site/web
installing() {
  step "a release for all systems; the README's sweep after each way to install"
  need_compilers
  need_vulkan
  need systemd curl qemu-user-static gcc-aarch64-linux-gnu libc6-dev-arm64-cross
  DIST=$BUILT/full PLATFORMS="linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64" deploy/check.sh git go wheel tarball package demo

  step "the release's program for arm64 starts"
  qemu-aarch64-static "$BUILT/full/sheaf-linux-arm64" version
  once release ln -s full "$BUILT/dist" # see need_release
}

check long stale 'deploy/*.sh' go:deploy/licenses addons/site/tab/build.sh .go-version
stale() {
  step "a release fails if an embedded file is stale"
  need_compilers
  need_vulkan
  deploy/check.sh stale
}

check long updates test:addons/desktop/update "$AGENT $HARNESS" addons/desktop
updates() {
  step "updates of a running client, and updates killed 30 times"
  tests ./cmd/sheaf -run TestUpdateOfARunningClient -args -long
  tests ./addons/desktop/update -run TestKilledAtAnyMoment -args -kills=30
}

check long vulnerabilities deploy/check-go.sh .go-version .ci/vulndb go.mod
vulnerabilities() {
  step "a release stops at a made-up vulnerability"
  need curl
  if GOVULNDB=file://$PWD/.ci/vulndb deploy/check-go.sh >"$OUTPUT/report" 2>&1; then fail "It went unnoticed."; fi
  grep GO-0000-0001 "$OUTPUT/report" || fail "$(cat "$OUTPUT/report")"
}
