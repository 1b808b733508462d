#!/bin/sh
# qemu.sh OUTPUT gets Debian 13's static qemu-x86_64, without installing it. Debian 12's computes some of AVX2 wrongly.
set -eu
output=$(realpath "$1")
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
cd "$work"
mkdir -p lists/partial
echo 'deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian trixie main' >sources.list
set -- -qq -o Dir::Etc::sourcelist="$work/sources.list" -o Dir::Etc::sourceparts=- -o Dir::State::lists="$work/lists" \
	-o Dir::Cache="$work" -o Acquire::Languages=none
apt-get "$@" update
apt-get "$@" download qemu-user
dpkg --fsys-tarfile qemu-user*.deb | tar -x ./usr/bin/qemu-x86_64
mv usr/bin/qemu-x86_64 "$output"
