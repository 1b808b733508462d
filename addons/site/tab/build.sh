#!/bin/sh
# Builds the client for browsers into built/, which is kept in git so that "go install" needs nothing but Go. It needs
# Debian's brotli. Build it before a release; deploy/release.sh refuses a stale copy.
#
#   addons/site/tab/build.sh           replaces the files in built/
#   addons/site/tab/build.sh --check   fails unless they are what these sources and this version of Go give
#
# TAB_OUT names another directory to build into, and QUALITY=4 compresses in a second instead of a minute.
set -eu
cd "$(dirname "$0")"

built=${TAB_OUT:-built}
support=$(go env GOROOT)/lib/wasm/wasm_exec.js
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

build() {
	GOOS=js GOARCH=wasm GOFLAGS=-mod=readonly CGO_ENABLED=0 go build -C ../../.. -trimpath -buildvcs=false -ldflags='-s -w -buildid=' \
		-o "$scratch/sheaf.wasm" ./addons/site/sheaf-tab
}

case "$#,${1-}" in
0,)
	build
	mkdir -p "$built"
	brotli --force --quality="${QUALITY:-11}" --lgwin=24 --output="$built/sheaf.wasm.br" "$scratch/sheaf.wasm"
	cp "$support" "$built"
	go env GOVERSION >"$built/go-version"
	chmod 644 "$built"/*
	;;
1,--check)
	build
	brotli --decompress --output="$scratch/committed.wasm" "$built/sheaf.wasm.br"
	if ! cmp -s "$scratch/committed.wasm" "$scratch/sheaf.wasm" || ! cmp -s "$support" "$built/wasm_exec.js"; then
		echo "The browser client is stale (built by $(cat "$built/go-version"); this is $(go env GOVERSION)). Run addons/site/tab/build.sh, and commit the result." >&2
		exit 1
	fi
	;;
*)
	echo "usage: $0 [--check]" >&2
	exit 2
	;;
esac
