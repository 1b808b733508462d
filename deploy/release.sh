#!/usr/bin/env bash
# Builds a release into dist/: programs, the large Python runtimes, tarballs, Debian packages, the Windows installer, wheels,
# container images and the Helm chart.
# A key adds the signed manifest by which clients update themselves, and an address adds manifests for winget and
# Homebrew. The same commit and Debian packages give the same programs.
#
#   go run ./deploy/release -new-key release.key           once; keep the file to yourself
#   .ci/run all                                            renews the stale records of the long checks
#   .ci/run --fresh science                                builds and tests the large Python runtimes
#   deploy/release.sh 0.4.0 release.key https://releases.example/sheaf
#
# What is in dist/ then belongs at that address. Programs trust the key that they were released
# with: to change it, release one more version with the old key and RELEASE_KEY=new public key.
#
# It needs Debian 12 with the packages that `deploy/release.sh --packages` lists, and the tools that
# addons/gpu/kernels.sh names. The programs for linux/amd64 and
# Windows always have the faster engine, wasmtime; that for linux/arm64 has it if gcc-aarch64-linux-gnu is installed.
# PLATFORMS=linux/amd64 builds for fewer systems, and OUT names another folder. deploy/check.sh tries a release.
# SIGN_WINDOWS and SIGN_MACOS name programs that sign a file in place: see docs/build/releases.md.
set -euo pipefail
cd "$(dirname "$0")/.."
if [ "${1-}" = --packages ]; then
  echo clang-{14,19} lld-{14,19} llvm-19 wasi-libc libclang-rt-{14,19}-dev-wasm32 libc++{,abi}-19-dev-wasm32 gcc g++ make python3 brotli \
    gcc-mingw-w64-x86-64-win32 wixl msitools umoci jq ca-certificates binutils curl
  exit
fi
version=${1:?usage: deploy/release.sh VERSION [KEY-FILE [ADDRESS]]}
[[ $version =~ ^[0-9]+\.[0-9]+\.[0-9]+$ ]] || { echo "$version is no version: want three numbers, such as 1.12.0" >&2 && exit 2; }
key=${2:-}
from=${3:-}
out=${OUT:-dist}
platforms=${PLATFORMS:-linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64}
nfpm=github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0 # newer ones need a newer Go

if [[ $platforms == *linux/amd64* ]] && ! command -v x86_64-linux-gnu-gcc >/dev/null; then
  echo "x86_64-linux-gnu-gcc is missing, and wasmtime needs it: install gcc, or gcc-x86-64-linux-gnu on another processor" >&2
  exit 1
fi
if [[ $platforms == *windows/* ]] && ! hash x86_64-w64-mingw32-gcc wixl msiinfo; then
  echo "The tools for Windows are missing: install gcc-mingw-w64-x86-64-win32, wixl and msitools" >&2
  exit 1
fi
if [[ $platforms == *linux/* ]] && ! hash umoci jq readelf; then
  echo "The tools for container images are missing: install umoci, jq and binutils" >&2
  exit 1
fi
if [ -e "$out" ] && [ -n "$(ls -A "$out")" ]; then
  echo "$out is not empty: a release is made anew, as a whole" >&2
  exit 1
fi
.ci/run --stale >&2
science=$(deploy/tested-runtimes.sh path)
deploy/check-go.sh
addons/site/tab/build.sh --check
deploy/check-embedded.sh
mkdir -p "$out"
out=$(cd "$out" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}
export SOURCE_DATE_EPOCH CGO_ENABLED=0

trusted=${RELEASE_KEY:-}
[ -z "$key" ] || trusted=${trusted:-$(go run ./deploy/release -key "$key" -public)}
GOBIN="$work" go install -trimpath "$nfpm"
notices=$out/sheaf-licenses.txt
cat internal/licenses/*.txt >"$notices"

# pack ARGUMENTS...: tar, with the same bytes each time.
pack() { tar --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX -c "$@"; }

# build SYSTEM ARCH FILE: a program that needs no libraries, with or without wasmtime.
build() {
  local cc='' cgo=0 tags='' engine=wazero
  # Without a build ID, the linker leaves out the UUID that macOS requires.
  local flags="-s -w -buildid=sheaf-$version-$1-$2 -X main.version=$version -X main.releaseKey=$trusted -X main.releaseFrom=$from"
  case $1/$2 in
  linux/amd64) cc=x86_64-linux-gnu-gcc ;;
  linux/arm64) cc=aarch64-linux-gnu-gcc ;;
  esac
  if command -v "$cc" >/dev/null; then
    deploy/glibc.sh "$work" "$2"
    local libraries=$work/$2/usr/lib/${cc%-gcc}
    # The linker warns of getaddrinfo, getpwuid_r and dlopen, in parts of wasmtime that Sheaf never calls.
    cgo=1 tags=wasmtime,netgo,osusergo engine=wasmtime
    flags+=" -linkmode external -extldflags '-static --sysroot=$work/$2 -B$libraries -L$libraries'"
  fi
  echo "$1/$2, with $engine"
  CGO_ENABLED=$cgo CC=$cc GOOS=$1 GOARCH=$2 go build -trimpath -buildvcs=false -tags "$tags" -ldflags "$flags" -o "$3" ./cmd/sheaf
}

# units BIN FOLDER: systemd's units, for a program that is installed in BIN.
units() {
  mkdir -p "$2"
  for unit in deploy/*.service deploy/*.timer; do
    sed -E "/^#/! s#/usr(/local)?/bin/sheaf#$1/sheaf#" "$unit" >"$2/${unit#deploy/}"
  done
}
units /usr/bin "$work/units" # the package's, which also brings the docs
sed -i -E 's#^Documentation=.*/docs/#Documentation=file:///usr/share/doc/sheaf/docs/#' "$work"/units/*

# The package's man pages and shell completion, laid out as in /usr/share.
go build -trimpath -buildvcs=false -o "$work/sheaf" ./cmd/sheaf
"$work/sheaf" manual "$work/share/man/man1" >/dev/null
gzip -9n "$work"/share/man/man1/*
"$work/sheaf" completion bash | install -D /dev/stdin "$work/share/bash-completion/completions/sheaf"
"$work/sheaf" completion zsh | install -D /dev/stdin "$work/share/zsh/vendor-completions/_sheaf"
"$work/sheaf" completion fish | install -D /dev/stdin "$work/share/fish/vendor_completions.d/sheaf.fish"

for platform in $platforms; do
  system=${platform%/*} arch=${platform#*/} ending=
  [ "$system" != windows ] || ending=.exe
  program="$out/sheaf-$system-$arch$ending"
  name="sheaf-$version-$system-$arch"
  mkdir -p "$work/$name"
  if [ "$platform" = windows/amd64 ]; then
    echo "$platform, with wasmtime"
    deploy/windows/build.sh "$version" "$out" "$trusted" "$from"
    install -m 755 "$out/sheaf-gpu-windows-amd64.exe" "$work/$name/sheaf-gpu.exe"
    install -m 755 "$out/sheaf-tray-windows-amd64.exe" "$work/$name/sheaf-tray.exe"
  else
    build "$system" "$arch" "$program"
  fi
  [ "$system" != darwin ] || "${SIGN_MACOS:-true}" "$program"

  install -m 755 "$program" "$work/$name/sheaf$ending"
  install -m 644 "$notices" README.md SECURITY.md LICENSE "$work/$name"
  cp -r --parents docs deploy/prometheus deploy/grafana deploy/slurm/{backfill.sbatch,scavenger.conf} "$work/$name" # where the docs' links and commands expect them
  if [ "$system" = linux ]; then
    helper=$work/$name/sheaf-gpu
    GOOS=$system GOARCH=$arch go build -trimpath -buildvcs=false -ldflags "-s -w -buildid=" -o "$helper" ./cmd/sheaf-gpu
    chmod 755 "$helper"
    cp "$helper" "$out/sheaf-gpu-$system-$arch" # for updates
    install -m 644 deploy/sheaf-client-gpu.conf deploy/sheaf.apparmor "$work/$name"
    units /usr/local/bin "$work/$name/deploy"
  fi
  pack -C "$work" "$name" | gzip -n >"$out/$name.tar.gz"

  if [ "$system" = linux ]; then
    VERSION=$version ARCH=$arch PROGRAM=$program HELPER=$helper NOTICES=$notices UNITS=$work/units SHARE=$work/share \
      "$work/nfpm" package --config deploy/debian/nfpm.yaml --packager deb --target "$out/sheaf_${version}_$arch.deb"
    deploy/image.sh "$version" "$program" "$out/sheaf-$version-image-$arch.tar"
  fi
  python3 publisher/python/backend.py --program "$program" --platform "$platform" --version "$version" --out "$out"
done

# The large runtimes are in no package or update: volunteers get them with the jobs that need them.
install -m 644 "$science"/python-* "$out"
python3 publisher/python/backend.py --science "$out" --version "$version" --out "$out"

deploy/helm/package.sh "$version" "$out/sheaf-$version-chart.tgz"

mkdir -p "$work/source"
git ls-files -z | pack --transform 's|^|sheaf/|' --null --files-from - | gzip -n >"$work/source/sheaf.tar.gz"
pack -C "$work" source >"$out/sources.tar"
(cd "$out" && sha256sum -- * >"$work/SHA256SUMS" && mv "$work/SHA256SUMS" .)
if [ -n "$key" ]; then
  go run ./deploy/release -key "$key" "$version" "$out"
else
  echo "No key was given: there is no manifest, and these programs trust no update."
fi
if [ -n "$from" ]; then
  [[ $platforms != *windows/amd64* ]] || deploy/windows/winget.sh "$version" "$out" "$from"
  [[ $platforms != *darwin/* ]] || deploy/macos/homebrew.sh "$version" "$out" "$from"
fi
ls -l "$out"
