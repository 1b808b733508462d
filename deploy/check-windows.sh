#!/usr/bin/env bash
# Follows a Windows volunteer from /give to uninstalling, under Wine and Xvfb. The steps are in .ci/browser/join.mjs.
#
#   deploy/check-windows.sh [SCREENSHOT-DIR]
#
# It needs root, `.ci/wine.sh --setup`, `npm install` in .ci/browser, and these packages:
# gcc-mingw-w64-x86-64-win32 wixl msitools osslsigncode openssl xvfb xdotool imagemagick chromium
# DIST names a directory under /tmp in which the releases are kept, and reused by the next run.
set -euo pipefail
work=$(mktemp -d)
shots=$(realpath -m "${1:-$work/screenshots}") dist=$(realpath -m "${DIST:-$work/dist}")
cd "$(dirname "$0")/.."
export WINEPREFIX=$work/pc
trap '.ci/wine.sh --end 2>/dev/null; jobs -p | xargs -r kill; wait; rm -rf "$work"' EXIT
mkdir -p "$shots" "$dist"

# Three releases: one to install, one to update to, and one whose installer upgrades it. A throwaway certificate signs them.
if [ ! -e "$dist/sheaf" ]; then
  openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=check -keyout "$work/key.pem" -out "$work/certificate.pem" 2>/dev/null
  cat >"$work/sign" <<END
#!/bin/sh
osslsigncode sign -certs "$work/certificate.pem" -key "$work/key.pem" -in "\$1" -out "\$1.signed" >/dev/null && mv "\$1.signed" "\$1"
END
  chmod +x "$work/sign"
  key=$(go run ./deploy/release -new-key "$work/release.key")
  for version in 0.0.1 0.0.2 0.0.3; do
    SIGN_WINDOWS=$work/sign deploy/windows/build.sh $version "$dist/$version" "$key"
    (cd "$dist/$version" && sha256sum sheaf-* >SHA256SUMS)
    go run ./deploy/release -key "$work/release.key" $version "$dist/$version"
  done
  for file in "$dist"/0.0.1/*.{exe,msi}; do osslsigncode verify -CAfile "$work/certificate.pem" -in "$file" >/dev/null; done
  CGO_ENABLED=0 go build -ldflags '-s -w' -o "$dist/sheaf" ./cmd/sheaf
  echo "built after $SECONDS s"
fi

mkfifo "$work/display"
Xvfb -displayfd 3 -screen 0 800x600x24 -nolisten tcp -noreset 3>"$work/display" &
DISPLAY=:$(head -n 1 "$work/display") node .ci/browser/join.mjs "$dist" "$shots"
echo "passed after $SECONDS s"
