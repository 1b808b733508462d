#!/bin/sh
# Go runs its compiler, assembler and linker through this script: see -toolexec in .ci/common.sh.
# Go's cache does not know what the script adds, so run `go clean -cache` after you change that.
export GOGC=400 # the compiler otherwise spends a sixth of its time collecting garbage
tool=$1
shift
case $GOOS:$tool in
darwin:*/compile) exec "$tool" -l "$@" ;; # no check can run a program for macOS, and inlining takes a third of the time
*) exec "$tool" "$@" ;;
esac
