#!/bin/sh
# Builds the client for browsers into built/, which is kept in git so that "go install" needs nothing but Go. It needs
# Debian's brotli. Like any client it may be older than the coordinator: build it when its own code changes, and before a
# release. With --check it builds the commit that last changed it, and compares the bytes.
set -eu
cd "$(dirname "$0")"

build() { # ROOT INTO
	(cd "$1" && GOOS=js GOARCH=wasm GOFLAGS=-mod=readonly go build -trimpath -buildvcs=false -ldflags='-s -w -buildid=' -o "$2/sheaf.wasm" ./cmd/sheaf-tab)
}

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
case "$#,${1-}" in
0,)
	build ../.. "$scratch"
	brotli --force --quality="${QUALITY:-11}" --lgwin=24 --output=built/sheaf.wasm.br "$scratch/sheaf.wasm"
	install -m 644 "$(go env GOROOT)/lib/wasm/wasm_exec.js" built/
	go env GOVERSION >built/go-version
	chmod 644 built/*
	;;
1,--check)
	if [ "$(cat built/go-version)" != "$(go env GOVERSION)" ]; then
		echo "not compared: it was built by $(cat built/go-version), and this is $(go env GOVERSION)"
		exit
	fi
	(cd ../.. && git archive "$(git log -1 --format=%H -- internal/tab/built)") | tar -x -C "$scratch"
	build "$scratch" "$scratch"
	brotli --decompress --stdout built/sheaf.wasm.br | cmp - "$scratch/sheaf.wasm"
	;;
*)
	echo "usage: $0 [--check]" >&2
	exit 2
	;;
esac
