#!/usr/bin/env bash
# Follows the volunteer's guide under Wine, with the real client, tray program and coordinators. It restarts the PC in
# $WINEPREFIX with a desktop, and stops it afterwards. Arguments, such as -test.v, go to the test.
set -euo pipefail
cd "$(dirname "$0")/.."
work=$(mktemp -d)
mkfifo "$work/display"
Xvfb -displayfd 3 -screen 0 800x600x24 -nolisten tcp -noreset 3>"$work/display" >/dev/null 2>&1 &
screen=$!
trap '.ci/wine.sh --end; kill "$screen"; rm -rf "$work"' EXIT
read -r display <"$work/display"
export DISPLAY=:$display WINE_DESKTOP=800x600 GOOS=windows CGO_ENABLED=0
.ci/wine.sh --end
go build -o "$work/bin/" -ldflags='-s -w -X main.version=1.0.7001' ./cmd/sheaf
go build -o "$work/bin/" -ldflags='-s -w -H=windowsgui' ./cmd/sheaf-tray
go test -c -vet=off -o "$work/guide.exe" -ldflags='-s -w' ./cmd/sheaf-tray
# Wine starts Explorer on demand, and Explorer would keep a pipe open, so the output goes through a file.
status=0
(cd cmd/sheaf-tray && ../../.ci/wine.sh "$work/guide.exe" -test.timeout 10m -test.parallel 3 -programs "Z:$work/bin" "$@") >"$work/log" 2>&1 || status=$?
cat "$work/log"
exit "$status"
