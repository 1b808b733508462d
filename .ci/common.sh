# shellcheck shell=bash
# What the checks share. The runner adds $BUILT, for what one run builds, $OUTPUT, for what one check leaves behind, and $FRESH.

# All builds use these flags, so that they share what Go has compiled: -trimpath between clones, and the tags between
# builds with and without cgo. Nothing here reads DWARF, which takes a tenth of the compiler's time.
export TAGS=netgo,osusergo
TOOLEXEC="'-toolexec=\"$PWD/.ci/go-tool.sh\"'"
SHARED_FLAGS="-trimpath -buildvcs=false -tags=$TAGS -gcflags=all=-dwarf=false -ldflags=-w $TOOLEXEC"
export GOFLAGS=$SHARED_FLAGS CGO_ENABLED=0 DEBIAN_FRONTEND=noninteractive
export CI_CACHE=${XDG_CACHE_HOME:-$HOME/.cache}/sheaf-test
export TOOLS=$CI_CACHE/tools RELEASED=$CI_CACHE/released
unset "${!SHEAF_@}"

step() { printf -- '--- %d s  %s\n' "$SECONDS" "$*"; }

fail() {
  echo "$*" >&2
  exit 1
}

# uses COMMAND...: the check is reused only while this command prints the same, such as a tool's version.
uses() { echo "${*@Q}" >>"$OUTPUT/tools"; }

# once NAME COMMAND...: runs the command unless another check of this run has, or waits while another check runs it.
once() {
  {
    flock 8
    if [ ! -e "$BUILT/$1.done" ]; then "${@:2}" 8>&-; fi
    touch "$BUILT/$1.done"
  } 8>"$BUILT/$1.lock"
}

need_sheaf() { once sheaf go build -o "$BUILT" ./cmd/sheaf; }
need_lab() { need_sheaf && once lab go build -o "$BUILT" ./cmd/sheaf-lab; } # sheaf-lab starts the sheaf beside it

# strictly go test ARGUMENT...: also fails if a pattern after -run or -skip matches nothing, or if a test is skipped for a
# reason that is not in .ci/skips.txt.
strictly() {
  once stricttest env -u GOOS -u GOARCH -u CC CGO_ENABLED=0 GOFLAGS="$SHARED_FLAGS" go build -o "$BUILT" ./lab/stricttest
  "$BUILT/stricttest" "${SKIPS:-.ci/skips.txt}" "$@"
}

tests() { strictly go test -count=1 -vet=off -timeout 40m "$@"; } # the part lint runs vet

# cached_tests ARGUMENT...: lets Go skip the packages that no change affects. Go's cache does not know the tools' versions,
# but it does depend on GODEBUG, where unknown settings are ignored.
cached_tests() {
  local versions
  versions=$(bash "$OUTPUT/tools" | cksum)
  if "$FRESH"; then once testcache go clean -testcache; fi
  GODEBUG=tools=${versions% *} strictly go test -vet=off -timeout 40m "$@"
}

# scripts NAME...: a pattern for these scripts of cmd/sheaf.
scripts() { printf '^TestScripts$/^%s$\n' "$@" | paste -sd '|'; }

# marked CALL PATH...: a pattern for the tests whose first line is that call.
marked() { git grep --untracked -h -B1 "$1\$" -- "${@:2}" | sed -n 's/^func \(Test[A-Za-z0-9]*\).*/^\1$/p' | paste -sd '|'; }

# for_browser COMMAND...: uses the flags of addons/site/tab/build.sh, so that Go compiles for browsers only once.
for_browser() { GOOS=js GOARCH=wasm GOFLAGS="-trimpath -buildvcs=false $TOOLEXEC" "$@"; }

# files PATHSPEC...: also lists files that are not committed yet, as the runner does.
files() { git ls-files --cached --others --exclude-standard -- "$@"; }

# packages_for SYSTEM: the packages that have code for that system alone.
packages_for() { files "*_$1.go" | sed 's|^|./|; s|/[^/]*$||' | sort -u; }

# need PACKAGE...: installs those of Debian's packages that are missing.
need() {
  local package missing=()
  uses dpkg-query --show "$@"
  for package; do
    [ "$(dpkg-query -Wf '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || missing+=("$package")
  done
  [ "${#missing[@]}" != 0 ] || return 0
  fetch_lists
  flock "$BUILT/apt.lock" apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
}

fetch_lists() { once lists flock "$BUILT/apt.lock" apt-get update -qq; }

install_tool() { GOBIN="$TOOLS" once "tool-${1//\//-}" go install "$1"; }

# install_conda DIR PACKAGE=VERSION...: installs them there, unless that has been done.
install_conda() {
  [ "$(cat "$1/complete" 2>/dev/null)" != "${*:2}" ] || return 0
  command -v micromamba >/dev/null || fail "This part needs micromamba on PATH."
  rm -rf "$1"
  micromamba create --yes --quiet --prefix "$1" --override-channels --channel conda-forge "${@:2}"
  echo "${*:2}" >"$1/complete"
}

# need_vulkan: the shader compiler, and lavapipe as the only graphics card. Debian 12's are too old for matrix units.
need_vulkan() {
  local dir=$TOOLS/vulkan
  once vulkan install_conda "$dir" glslang=16.6.0 spirv-tools=2026.4 mesa-lavapipe=26.2.3 libvulkan-loader
  VK_DRIVER_FILES=$dir/share/vulkan/icd.d/lvp_icd.$(uname -m).json
  export PATH=$dir/bin:$PATH VK_DRIVER_FILES LD_LIBRARY_PATH=$dir/lib
}

need_staticcheck() { install_tool honnef.co/go/tools/cmd/staticcheck@v0.8.2; } # calls itself 2026.2.2

need_node() {
  command -v npm >/dev/null || need nodejs npm
  uses node --version
  uses cat .ci/browser/package.json
  once node env --chdir .ci/browser npm install --silent --no-audit --no-fund --no-package-lock
}

need_compilers() {
  local packages
  read -ra packages < <(deploy/release.sh --packages)
  need "${packages[@]}" python3-venv
  uses python3 --version
}

# need_release: a release in $BUILT/dist. It is the one from the part releases, if that has passed in this run.
need_release() {
  need_compilers
  need systemd
  ( # the caller does not get its libraries
    need_vulkan
    DIST=$BUILT/dist once release deploy/check.sh package
  )
}

# releases: the versions that have been released, oldest first.
releases() { cut -d ' ' -f 1 .ci/releases.txt; }

# unpack_release VERSION DIR
unpack_release() {
  local commit
  commit=$(sed -n "s/^$1 //p" .ci/releases.txt)
  git cat-file -e "$commit^{commit}" || git fetch --quiet --unshallow || fail "This clone does not reach back to release $1. Clone the whole history."
  mkdir -p "$2"
  git archive "$commit" | tar -x -C "$2"
}

build_release() {
  unpack_release "$1" "$RELEASED/$1"
  go build -C "$RELEASED/$1" -o sheaf.new ./cmd/sheaf
  mv "$RELEASED/$1"/{sheaf.new,sheaf}
}

# released VERSION: puts a release's source and program into $RELEASED/VERSION.
released() {
  uses cat .ci/releases.txt
  [ -x "$RELEASED/$1/sheaf" ] || once "released-$1" build_release "$1"
}

# cluster EXAMPLE ARGUMENT...: runs an example's cluster.sh, with a new directory in place of the argument DIR.
# The directory can take gigabytes, so it is kept only after a failure.
cluster() {
  local work args=("${@:2}")
  need_sheaf
  work=$(mktemp -d)
  SHEAF="$BUILT/sheaf" "examples/$1/cluster.sh" "${args[@]/#DIR/$work/run}"
  rm -rf "$work"
}
