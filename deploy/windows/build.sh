#!/usr/bin/env bash
# Builds the Windows part of a release into DIR: the program with wasmtime, the GPU helper, the tray program and the installer.
#
#   deploy/windows/build.sh VERSION DIR [PUBLIC-KEY [ADDRESS]]
#
# The program takes updates from ADDRESS that are signed with PUBLIC-KEY.
# SIGN_WINDOWS names a program that signs a file in place: see docs/build/releases.md.
set -euo pipefail
version=${1:?usage: deploy/windows/build.sh VERSION DIR [PUBLIC-KEY [ADDRESS]]} out=$(realpath -m "${2:?name a directory}")
cd "$(dirname "$0")/../.."
IFS=. read -r major minor patch <<<"$version"
if ((major > 255 || minor > 255 || patch > 65535)); then
  echo "Windows Installer cannot represent version $version. The limits are 255.255.65535." >&2
  exit 2
fi
program=$out/sheaf-windows-amd64.exe tray=$out/sheaf-tray-windows-amd64.exe installer=$out/sheaf-$version-windows-amd64.msi
helper=$out/sheaf-gpu-windows-amd64.exe
sign=${SIGN_WINDOWS:-true}
work=$(mktemp -d)
trap 'rm -rf "$work" cmd/sheaf{,-gpu,-tray}/resources_windows_amd64.syso' EXIT
mkdir -p "$out"

# resources PROGRAM DESCRIPTION: compiles the icon and the version. Go links a .syso file only from the package's directory.
resources() {
  sed "s/@NAME@/$1/; s/@DESCRIPTION@/$2/; s/@VERSION@/$version/; s/@NUMBERS@/$major,$minor,$patch,0/" deploy/windows/sheaf.rc >"$work/$1.rc"
  x86_64-w64-mingw32-windres --include-dir deploy/windows --output-format coff "$work/$1.rc" "cmd/$1/resources_windows_amd64.syso"
}
resources sheaf 'Sheaf volunteer computing'
resources sheaf-gpu 'Sheaf GPU helper'
resources sheaf-tray Sheaf

build() { GOOS=windows GOARCH=amd64 go build -trimpath -buildvcs=false "$@"; }
# The sandbox needs 8 MiB of stack for each thread (wasmtimeStack), and the default is 2.
CGO_ENABLED=1 CC=x86_64-w64-mingw32-gcc build -tags wasmtime -o "$program" -ldflags "-s -w -buildid= \
  -X main.version=$version -X main.releaseKey=${3-} -X main.releaseFrom=${4-} \
  -linkmode external -extldflags '-static -Wl,--stack,8388608,--no-insert-timestamp'" ./cmd/sheaf
# `go tool buildid` tells which release the tray is from.
CGO_ENABLED=0 build -tags '' -o "$tray" -ldflags "-s -w -buildid=$version -H=windowsgui" ./cmd/sheaf-tray
CGO_ENABLED=0 build -tags '' -o "$helper" -ldflags "-s -w -buildid=" ./cmd/sheaf-gpu
"$sign" "$program"
"$sign" "$helper"
"$sign" "$tray"

# One product code per version, so that Windows never installs two builds of a version side by side.
code=$(python3 -c 'import sys, uuid; print(uuid.uuid5(uuid.NAMESPACE_URL, sys.argv[1]))' "https://github.com/sheafgrid/sheaf@$version")
variables=(-D "Version=$version" -D "ProductCode=${code^^}")
cp "$program" "$helper" "$tray" deploy/windows/sheaf.{wxs,ico} "$work"
cat internal/licenses/*.txt >"$work/sheaf-licenses.txt"
env --chdir "$work" wixl --arch x64 "${variables[@]}" --output "$installer" sheaf.wxs

# Debian 12's wixl cannot express the rest.
# Opening the same installer again must not undo a self-update, which it otherwise does under Wine.
changes=(-q "UPDATE InstallExecuteSequence SET Condition = 'NOT Installed OR REINSTALL' WHERE Action = 'InstallFiles'")
# An upgrade must not restore a startup entry that the owner has removed. Only secure properties are sure to reach the
# installer's service.
changes+=(-q "UPDATE Component SET Condition = 'ATLOGIN OR NOT OLDER' WHERE Component = 'Login'"
  -q "UPDATE Property SET Value = 'OLDER;NEWER;ATLOGIN' WHERE Property = 'SecureCustomProperties'")
# Uninstalling removes what self-updates leave behind (addons/desktop/update). Wine ignores wildcards, so most names are spelled out.
leftovers=(sheaf{,-gpu,-tray}.{old,new}.exe sheaf-licenses.txt.{old,new} .sheaf.exe.lock '*.old.*')
for i in "${!leftovers[@]}"; do
  changes+=(-q "INSERT INTO RemoveFile (FileKey, Component_, FileName, DirProperty, InstallMode) \
    VALUES ('left$i', 'Programs', 'left$i|${leftovers[i]}', 'INSTALLDIR', 2)")
done
msibuild "$installer" "${changes[@]}"
"$sign" "$installer"
