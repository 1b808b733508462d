#!/bin/sh
# cluster.sh builds primer3 from Debian's source, unchanged, for this machine and
# for volunteers. It runs the job on a cluster of its own with two volunteers, and
# fails unless the results equal the native program's output byte for byte.
#
#   examples/primer3/cluster.sh [--tasks N] FOLDER
#
#   --tasks N    only the first N of the 220 tasks
#
# FOLDER must be new. It gets the source, the job, the results and all logs.
# ../local.sh explains SHEAF and PORT; two ports must be free.

set -eu
export LC_ALL=C # the order of files decides which templates are taken

here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
# shellcheck source=examples/local.sh
. "$here/../local.sh"

version=2.6.1 sha256=805cef7ef39607cd40f0f5bb8b32e35e20007153a0a55131dd430ce644c8fb9e

usage() {
	echo "usage: $0 [--tasks N] FOLDER, where N is 1 to 220" >&2
	exit 2
}

tasks=220
if [ $# -eq 3 ] && [ "$1" = --tasks ]; then tasks=$2 && shift 2; fi
case $#,${1-} in 1,[!-]*) ;; *) usage ;; esac
case $tasks in [1-9] | [1-9][0-9] | [12][0-9][0-9]) [ "$tasks" -le 220 ] || usage ;; *) usage ;; esac

# The source lies beside the package on the mirror, so apt needs no deb-src line.
fetch_source() {
	package=$(cd "$folder" && apt-get download --print-uris primer3 | cut -d "'" -f 2)
	[ -n "$package" ] || fail "apt knows no primer3. This needs Debian or Ubuntu; run apt-get update first."
	archive=primer3_$version.orig.tar.gz
	/usr/lib/apt/apt-helper download-file "${package%/*}/$archive" "$folder/$archive" "SHA256:$sha256" >"$folder/fetch.log" 2>&1 ||
		fail "$archive could not be fetched: $(tail -n 3 "$folder/fetch.log")"
	tar -xzf "$folder/$archive" -C "$folder"
	source=$folder/primer3-$version
}

# build NAME [VARIABLE...] runs primer3's own Makefile in a copy of its source.
build() {
	name=$1
	shift
	cp -R "$source/src" "$folder/$name"
	make -C "$folder/$name" "$@" primer3_core >"$folder/$name.log" 2>&1 ||
		fail "primer3 could not be built: $(tail -n 8 "$folder/$name.log")"
}

# templates prints a record for each different piece of DNA in primer3's tests
# that is long enough for a product.
templates() {
	awk -F = -v most=$((3 * tasks)) '
		$1 == "SEQUENCE_TEMPLATE" && $2 ~ /^[ACGTNacgtn]+$/ && length($2) >= 200 && !seen[$2]++ {
			printf "SEQUENCE_ID=%d\n%s\n=\n", ++n, $0
			if (n == most) exit
		}' "$source"/test/*_input
}

begin "$1"
echo "Fetching the source of primer3 $version (33 MB)."
fetch_source

echo "Building it for volunteers, and for this machine."
compiler=$(realpath -- "$(command -v "$sheaf")") # make runs in another folder
build sandboxed CC="'$compiler' cc" CXX="'$compiler' c++"
build native

mkdir "$folder/job"
cp "$here/job.yaml" "$folder/job"
cp "$folder/sandboxed/primer3_core" "$folder/job/primer3_core.wasm"
templates >"$folder/job/templates.txt"

echo "Two volunteers compute each of $tasks tasks."
coordinator coordinator "$port" --bootstrap
submit "$folder/job"
volunteer first ''
volunteer second ''
"$sheaf" job watch "$id"
"$sheaf" job fetch "$id" --out "$folder/results" >/dev/null
"$sheaf" verify "$folder/results"

echo "The native program computes the same $((3 * tasks)) templates."
"$folder/native/primer3_core" <"$folder/job/templates.txt" >"$folder/native.txt"
cmp "$folder/native.txt" "$folder/results/stdout" || fail "The results differ from the native program's output."
echo "The results equal the native output: $(wc -c <"$folder/native.txt") bytes, $(grep -c '^PRIMER_PAIR_[0-9]*_PENALTY=' "$folder/native.txt") pairs of primers."
