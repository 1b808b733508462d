#!/bin/sh
# Builds python.wasm, CPython with numpy for Sheaf's sandbox, and prints its path: see docs/build/python.md.
#
#   deploy/python/build.sh [OUT]      OUT: a folder, or a name that ends with .wasm; without it the result stays in the cache
#   deploy/python/build.sh --packages prints the packages of Debian 12 that it needs
#   deploy/python/build.sh --science [DIRECTORY | --packages]    likewise, with the two large runtimes beside python.wasm
#
# python-licenses.txt is put beside it. Both are kept in ~/.cache/sheaf/python under the checksum of the recipe.
set -eu

packages="clang-19 lld-19 llvm-19 wasi-libc libclang-rt-19-dev-wasm32 libc++-19-dev-wasm32 libc++abi-19-dev-wasm32"
packages="$packages python3.11-dev python3-pip gcc g++ make ninja-build patch bzip2"

fail() {
	echo "build.sh: $*" >&2
	exit 1
}

science=false
if [ "${1-}" = --science ]; then
	science=true packages="$packages cmake f2c pkgconf xz-utils"
	shift
fi
case $#:${1-} in
1:--packages) echo "$packages" && exit ;;
0: | 1:[!-]*) out=${1-} ;;
*) fail "call it as deploy/python/build.sh [--science] [OUT | --packages]" ;;
esac

command -v sha256sum >/dev/null || fail "python.wasm can be built only on Debian 12. The file from any release or cluster works on every system"
RECIPE=$(cd "$(dirname "$0")" && pwd)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/sheaf/python
export RECIPE LC_ALL=C.UTF-8

# checksum PATTERNS: of this script and of those files of the recipe
checksum() {
	# shellcheck disable=SC2086 # patterns
	(cd "$RECIPE" && sha256sum build.sh $1) | sha256sum | cut -c 1-16
}

# Each stage depends on its own files and on those of the stages before it.
sources="fetch.sh sources.sh"
cpython="$sources cpython.sh patches/cpython-*"
numpy="$cpython numpy.sh patches/numpy-*"
link="$numpy link.sh freeze.py order.* src/*.* ../../task/matmul/matmul.h"
result=$cache/$(checksum "$link")

# Neither the caller's environment nor the headers of this machine may reach the compilers.
isolated() {
	target="--target=wasm32-wasi -mcpu=mvp -msign-ext"
	env -i RECIPE="$RECIPE" PATH=/usr/bin:/bin LC_ALL=C.UTF-8 TZ=UTC SOURCE_DATE_EPOCH=946684800 \
		PYTHON="$PYTHON" PYTHONHASHSEED=0 PYTHONNOUSERSITE=1 AR=llvm-ar-19 \
		CC="clang-19 $target --sysroot=/usr -nostdlibinc -idirafter/usr/include/wasm32-wasi -Qunused-arguments" "$@"
}

# progress FILES: copies its input to the stage's log. Every 15 s it says how many of about so many files are compiled.
progress() {
	until timeout --foreground 15 cat >>"$folder.log" || [ $? != 124 ]; do
		seconds=$(($(date +%s) - began))
		compiled=$(find "$folder" -name '*.o' 2>/dev/null | wc -l)
		printf '    %d:%02d  %s\n' $((seconds / 60)) $((seconds % 60)) "${1:+$compiled of about $1 files}" >&2
	done
}

# stage NAME PATTERNS RUNNER WHAT [FILES]: runs NAME.sh in an empty folder, unless that was done with the same files.
stage() {
	folder=$cache/work/${1##*/}
	stamp=$folder/done-$(checksum "$2")
	[ ! -e "$stamp" ] || return 0
	echo "python.wasm: $4" >&2
	rm -rf "$folder" "$folder.log" && mkdir -p "$folder"
	(cd "$folder" && "$3" sh "$RECIPE/$1.sh" && touch "$stamp") 2>&1 | progress "${5-}"
	if [ ! -e "$stamp" ]; then
		tail -n 30 "$folder.log" >&2
		fail "$1.sh failed; all that it said is in $folder.log"
	fi
}

# need_packages fails unless the compilers are installed. At a terminal it offers to install them.
need_packages() {
	grep -qsx VERSION_CODENAME=bookworm /etc/os-release ||
		fail "python.wasm can be built only on Debian 12, which may be a container. The file from any release or cluster works on every system"
	missing=
	for package in $packages; do
		[ "$(dpkg-query -W -f '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || missing="$missing $package"
	done
	[ -n "$missing" ] || return 0
	sudo="sudo " answer=
	[ "$(id -u)" != 0 ] || sudo=
	install="${sudo}apt-get update && ${sudo}apt-get install --no-install-recommends$missing"
	if [ -t 0 ]; then
		printf 'The build needs more packages:\n\n    %s\n\nRun that now? [y/N] ' "$install" >&2
		read -r answer || true
	fi
	case $answer in
	[yY]*) sh -c "$install" >&2 ;;
	*) fail "some compilers are missing. Install them with: $install" ;;
	esac
}

build() {
	need_packages
	mkdir -p "$cache"
	exec 9>"$cache/lock"
	flock -n 9 || { echo "python.wasm: waiting for another build" >&2 && flock 9; }
	[ ! -d "$result" ] || return 0
	export PYTHON=/usr/bin/python3.11
	began=$(date +%s)
	stage sources "$sources" env "step 1 of 4, fetching the sources (50 MiB)"
	stage cpython "$cpython" isolated "step 2 of 4, compiling CPython" 215
	stage numpy "$numpy" isolated "step 3 of 4, compiling numpy" 170
	stage link "$link" isolated "step 4 of 4, linking"
	mkdir -p "$result.new"
	(cd "$cache/work/link" && cp python.wasm python-licenses.txt numpy-tests.tar.gz "$result.new")
	if $science; then build_science "$result.new"; fi
	chmod 644 "$result.new"/*
	mv "$result.new" "$result"
}

# shellcheck source=deploy/python/science/stages.sh
if $science; then . "$RECIPE/science/stages.sh"; fi
[ -d "$result" ] || build

case $out in
"") echo "$result/python.wasm" && exit ;;
*.wasm) ;;
*) out=$out/python.wasm ;;
esac
mkdir -p "$(dirname "$out")"
cp "$result"/python-* "$(dirname "$out")"
cp "$result/python.wasm" "$out.$$" && mv "$out.$$" "$out"
echo "$out"
