#!/usr/bin/env bash
# Fails if this Go is older than .go-version, or if Sheaf calls code with a known vulnerability.
# GOVULNDB names another database, such as a copy at file:///srv/vulndb. If it cannot be reached, this only warns.
set -euo pipefail
cd "$(dirname "$0")/.."
pinned=go$(cat .go-version) installed=$(go env GOVERSION) database=${GOVULNDB:-https://vuln.go.dev}

if ! printf '%s\n' "$pinned" "$installed" | sort --version-sort --check=quiet; then
  echo "This is $installed, but a release needs the fixes in $pinned. Install it, or set GOTOOLCHAIN=$pinned." >&2
  exit 1
fi
hash curl
if ! curl --fail --silent --location --max-time 20 --output /dev/null "$database/index/db.json"; then
  echo "WARNING: $database cannot be reached, so nothing was checked for vulnerabilities. Run $0 online before you publish." >&2
  exit 0
fi
tools=$(mktemp -d)
trap 'rm -rf "$tools"' EXIT
GOBIN=$tools go install golang.org/x/vuln/cmd/govulncheck@v1.10.0
for system in linux windows darwin; do
  echo "govulncheck, for $system"
  GOOS=$system CGO_ENABLED=0 "$tools/govulncheck" -db "$database" ./cmd/...
done
