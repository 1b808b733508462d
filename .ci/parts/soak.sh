# shellcheck shell=bash
# Every load at once, while coordinators fail.

short() {
  step "five minutes, beginning with an upgrade from $LAST_RELEASE"
  need e2fsprogs mount util-linux
  released "$LAST_RELEASE"
  tests ./internal/lab/processes -args -long
  "$BUILT/sheaf" bench soak --for 5m --upgrade-from "$RELEASED/$LAST_RELEASE/sheaf"
}
