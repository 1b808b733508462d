#!/usr/bin/env bash
# Fails if a built file that the programs embed is not what its sources give. It changes nothing in the checkout.
# The browser client and the runtimes have checks of their own.
set -euo pipefail
cd "$(dirname "$0")/.."
examples/build.sh --check
lab/kernels/build.sh --check
addons/gpu/kernels.sh --check
go test -vet=off ./coordinator/httpapi -run OpenAPI

# These write in place, so they run in a copy.
copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
git ls-files -z | xargs -0 cp --parents -t "$copy"
rebuilt() { # DIRECTORY COMMAND...
  env --chdir "$copy" "${@:2}"
  diff -rq "$1" "$copy/$1" >&2 || { echo "$1 is stale. Run ${*:2}, and commit the result." >&2 && exit 1; }
}
rebuilt publisher/numeric publisher/numeric/build.sh
rebuilt internal/matrix/browser internal/matrix/browser/build.sh
rebuilt internal/licenses go run ./deploy/licenses
