# shellcheck shell=bash
# The Debian package's units under real systemd.

check long units --alone "$AGENT" ':(glob)deploy/*' deploy/debian .ci/releases.txt ':(glob)coordinator/*.go' coordinator/{front,inventory} addons/{backup,boinc,certificates,monitoring} cmd/sheaf/internal/operator
units() {
  step "three packaged nodes go public and back, with volunteers, a backup and a BOINC client"
  need systemd-container mmdebstrap iproute2 procps openssl
  need_release
  last=$(releases | tail -n 1)
  released "$last"
  deploy/check-systemd.sh "$BUILT"/dist/sheaf_*_amd64.deb "$RELEASED/$last/sheaf"
}
