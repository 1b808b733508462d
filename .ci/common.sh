# shellcheck shell=bash
# What the parts of .ci/run share.

# With -trimpath, all clones on a machine share what Go has compiled.
export GOFLAGS="-mod=readonly -trimpath -buildvcs=false" CGO_ENABLED=0 DEBIAN_FRONTEND=noninteractive
unset SHEAF_PYTHON # tests that need it have a step of their own

export TOOLS=$PWD/.ci/tools # kept between runs
export BUILT=$TOOLS/built   # from this commit; emptied at the start of a run
export FIRST_RELEASE=56929bc LAST_RELEASE=7333b55 RELEASED=${XDG_CACHE_HOME:-$HOME/.cache}/sheaf-test/released

step() { printf '\n=== %4d s  %s: %s\n' "$SECONDS" "${current-prepare}" "$*"; }

fail() {
  echo "$*" >&2
  exit 1
}

prepare() {
  step "build sheaf"
  rm -rf "$BUILT" && mkdir -p "$BUILT"
  go build -o "$BUILT" ./cmd/sheaf ./internal/lab/stricttest
}

# tests ARGUMENTS...: go test, which also fails if a pattern after -run or -skip matches nothing, or if a test is
# skipped for a reason that is not in .ci/skips.txt.
tests() { "$BUILT/stricttest" "${SKIPS:-.ci/skips.txt}" go test -count=1 "$@"; }

# scripts NAME...: a pattern for these scripts of cmd/sheaf.
scripts() { printf '^TestScripts$/^%s$\n' "$@" | paste -sd '|'; }

# marked CALL PATH...: a pattern for the tests whose first line is that call.
marked() { git grep -h -B1 "$1\$" -- "${@:2}" | sed -n 's/^func \(Test[A-Za-z0-9]*\).*/^\1$/p' | paste -sd '|'; }

# packages_for SYSTEM: the packages that have code for that system alone.
packages_for() { git ls-files "*_$1.go" | sed 's|^|./|; s|/[^/]*$||' | sort -u; }

# need PACKAGE...: installs those of Debian's packages that are missing.
need() {
  local package missing=()
  for package; do
    [ "$(dpkg-query -Wf '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || missing+=("$package")
  done
  [ "${#missing[@]}" != 0 ] || return 0
  fetch_lists
  flock "$BUILT/apt.lock" apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
}

fetch_lists() {
  [ -e "$BUILT/apt-updated" ] || flock "$BUILT/apt.lock" apt-get update -qq
  touch "$BUILT/apt-updated"
}

install_tool() { GOBIN="$TOOLS" GOFLAGS=-trimpath go install "$1"; }

need_staticcheck() { install_tool honnef.co/go/tools/cmd/staticcheck@v0.8.2; } # calls itself 2026.2.2

need_node() {
  command -v npm >/dev/null || need nodejs npm
  (cd .ci/browser && npm install --silent --no-audit --no-fund --no-package-lock)
}

need_compilers() {
  local packages
  read -ra packages < <(deploy/release.sh --packages)
  need "${packages[@]}" python3-venv
}

# released COMMIT: unpacks a released commit into $RELEASED/COMMIT, and builds its program there.
released() {
  [ ! -x "$RELEASED/$1/sheaf" ] || return 0
  git cat-file -e "$1^{commit}" || git fetch --quiet --unshallow || fail "This clone does not reach back to the release $1. Clone the whole history."
  mkdir -p "$RELEASED/$1"
  git archive "$1" | tar -x -C "$RELEASED/$1"
  go build -C "$RELEASED/$1" ./cmd/sheaf
}

# cluster EXAMPLE ARGUMENT...: runs an example's cluster.sh, with a new directory in place of the argument DIR.
# The directory can take gigabytes, so it is kept only after a failure.
cluster() {
  local work args=("${@:2}")
  work=$(mktemp -d)
  SHEAF="$BUILT/sheaf" "examples/$1/cluster.sh" "${args[@]/#DIR/$work/run}"
  rm -rf "$work"
}
