# shellcheck shell=bash
# The Debian package's units under real systemd.

long() {
  step "three packaged nodes go public and back, with volunteers, a backup and a BOINC client"
  need_compilers
  need systemd-container mmdebstrap iproute2 procps openssl
  [ -d "$BUILT/dist" ] || DIST=$BUILT/dist deploy/check.sh package
  released "$LAST_RELEASE"
  deploy/check-systemd.sh "$BUILT"/dist/sheaf_*_amd64.deb "$RELEASED/$LAST_RELEASE/sheaf"
}
