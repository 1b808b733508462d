#!/usr/bin/env bash
# Installs Sheaf as people do, and runs the README's Python sweep with it, outside any checkout.
#
#   deploy/check.sh wheel git go tarball package
#
#   wheel, git   pip install of a release's wheel, also with the extra, and of the repository
#   go           go install
#   tarball      also checks units and docs, installs from a coordinator's /give, and updates
#   package      the Debian package, unpacked; also checks units and docs
#   demo         the demo, with the release's program
#   stale        a release must fail if an embedded file is stale
#
# It tries the tracked files as they are now, with a browser client built from them. It builds for this machine unless
# PLATFORMS names others, and installs nothing outside a temporary directory. DIST names a directory to keep the release in.
# The large Python runtimes are placeholders here; `.ci/run science` tests the real ones.
set -euo pipefail
cd "$(dirname "$0")/.."
[[ $* =~ ^((wheel|git|go|tarball|package|demo|stale) ?)+$ ]] || { echo "usage: $0 wheel|git|go|tarball|package|demo|stale ..." >&2 && exit 2; }
module=github.com/sheafgrid/sheaf version=0.0.1 arch=$(go env GOARCH)
work=$(mktemp -d)
trap 'jobs -p | xargs -r kill; wait; rm -rf "$work"' EXIT
dist=${DIST:-$work/dist}
export GOFLAGS="${GOFLAGS-} -trimpath" GOVULNDB=file://$work/no-database PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_QUIET=1
unset SHEAF_PYTHON

mkdir -p "$work/source"
git ls-files -z | xargs -0 cp --parents -t "$work/source"
cd "$work/source"
GOGC=400 QUALITY=4 addons/site/tab/build.sh
rm -rf .ci/records
git init --quiet --initial-branch main
git add --force .
git -c user.name=check -c user.email=check@example.invalid commit --quiet --message "today's files"
git tag "v$version"

fail() {
  echo "check.sh: $*" >&2
  exit 1
}

# Runs a command for somebody who has no checkout and nothing in the environment.
outside=(env -i --chdir "$work/home" HOME="$work/home" PATH=/usr/bin:/bin)

# readme LANGUAGE: the README's first block of code in that language.
readme() { awk -v fence='```' -v language="$1" '$0 == fence && found {exit} found {print} $0 == fence language {found = 1}' README.md; }

# sweep BIN: runs the README's sweep with the sheaf in that directory.
sweep() {
  "${outside[@]}" PATH="$1:/usr/bin:/bin" sh -ec "$(readme sh)" | tail -n 3
  [ "$(wc -l <"$work/home/out.csv")" = 101 ] || fail "out.csv does not have 100 rows"
  cp --no-clobber "$work/home/out.csv" "$work/first.csv"
  cmp "$work/home/out.csv" "$work/first.csv" # whichever engine this build has
  "${outside[@]}" "$1/sheaf" licenses >"$work/licenses.txt"
  grep -q '= CPython' "$work/licenses.txt" || fail "sheaf licenses lacks Python's"
  go version -m "$1/sheaf" | awk '$1 == "dep" {print $2, $3}' | while read -r linked; do
    grep -qF "$linked" "$work/licenses.txt" || fail "sheaf licenses lacks $linked"
  done
}

# by_go has git take the copy for the module's own repository. Other modules come from this machine's cache. The new
# cache keeps this made-up version out of that one.
by_go() {
  local modules
  go list -deps ./cmd/sheaf >/dev/null
  modules=$(go env GOMODCACHE)
  env --chdir "$work/home" GIT_ALLOW_PROTOCOL=file GIT_CONFIG_COUNT=1 \
    GIT_CONFIG_KEY_0="url.file://$work/source.insteadOf" GIT_CONFIG_VALUE_0="https://$module" \
    GOPRIVATE=$module GOPROXY="file://$modules/cache/download" GOSUMDB=off GOMODCACHE="$work/modules" GOBIN="$work/go" \
    GOFLAGS="$GOFLAGS -modcacherw" PATH="$(go env GOROOT)/bin:$PATH" go install "$module/cmd/sheaf@latest" 2>&1 | sed '/^go: downloading/d'
  sweep "$work/go"
}

by_pip() {
  python3 -m venv "$work/home/venv"
  "$work/home/venv/bin/pip" install --no-index --no-cache-dir "$1"
  cat internal/licenses/*.txt | cmp - "$work/home/venv/share/sheaf/sheaf-licenses.txt"
  sweep "$work/home/venv/bin"
  readme python >"$work/home/first.py"
  "${outside[@]}" venv/bin/python first.py
}

by_git() { by_pip "git+file://$work/source"; }

by_wheel() {
  release
  by_pip "$dist"/sheafgrid-*linux*"$(uname -m)".whl
  local venv=$work/home/venv file
  [ ! -e "$venv/share/sheaf/python-data.wasm" ] || fail "a large runtime was installed without the extra"
  "$venv/bin/pip" install --no-index --no-cache-dir --find-links "$dist" 'sheafgrid[science]'
  for file in "${large[@]}"; do cmp "$work/$file" "$venv/share/sheaf/$file"; done
  "${outside[@]}" "$venv/bin/sheaf" licenses | grep 'placeholder for python' || fail "sheaf does not find the large runtimes"
}

large=(python-data.wasm python-science.wasm python-science-licenses.txt)

# stage_placeholders stands in for the start of `.ci/run science`, in the copy of the source.
stage_placeholders() {
  local file
  echo '#!/bin/sh' >.ci/run # this check's own record cannot exist yet
  for file in "${large[@]}"; do echo "placeholder for $file" >"$work/$file"; done
  deploy/tested-runtimes.sh stage "$work"
}

# refused WHAT MESSAGE: no release can be made now.
refused() {
  if OUT=$work/refused PLATFORMS=linux/$arch deploy/release.sh $version >"$work/refused.log" 2>&1; then fail "a release was made with $1"; fi
  grep -F "$2" "$work/refused.log" || fail "$(cat "$work/refused.log")"
}

# approve_placeholders also checks that a release accepts only what was approved.
approve_placeholders() {
  local file
  stage_placeholders
  refused "untested runtimes" '.ci/run --fresh'
  deploy/tested-runtimes.sh approve
  for file in README.md "$(deploy/tested-runtimes.sh path)/python-data.wasm"; do
    echo >>"$file"
    refused "a changed $file" '.ci/run --fresh'
    truncate --size -1 "$file"
  done
}

release() {
  [ ! -e "$work/release.key" ] || return 0
  approve_placeholders
  go run ./deploy/release -new-key "$work/release.key" >"$work/release.pub"
  OUT=$dist PLATFORMS=${PLATFORMS:-linux/$arch} deploy/release.sh $version "$work/release.key" https://releases.example/sheaf
  if [ -e "$dist/sheaf-windows-amd64.exe" ]; then
    go version -m "$dist/sheaf-windows-amd64.exe" | grep wasmtime-go || fail "the program for Windows lacks wasmtime"
  fi
  awk '/darwin.*tar.gz$|msi$/' "$dist/SHA256SUMS" | while read -r digest name; do
    grep -rh -A 1 --include '*.rb' --include '*.yaml' "/sheaf/$name" "$dist" | grep -i "$digest" || fail "no package manager's manifest lists $name"
  done
  [ "$(grep -cE -- "-(image-$arch.tar|chart.tgz)$" "$dist/SHA256SUMS")" = 2 ] || fail "SHA256SUMS lacks the image or the chart"
  [ "$(grep -cE ' (python-(data|science)|sheafgrid_runtime)' "$dist/SHA256SUMS")" = 5 ] || fail "SHA256SUMS lacks a large runtime's file"
  if grep -E 'python-(data|science)' "$dist/sheaf.json" <(tar -tf "$dist/sheaf-$version-linux-$arch.tar.gz"); then
    fail "volunteers would download the large runtimes"
  fi
  if [ "$arch" = amd64 ]; then
    go version -m "$dist/sheaf-linux-amd64" | grep wasmtime-go || fail "the program for amd64 lacks wasmtime"
    tar -tf "$dist/sources.tar" | grep 'glibc_.*orig' || fail "the release lacks glibc's source"
  fi
}

by_demo() {
  release
  "${outside[@]}" "$dist/sheaf-linux-$arch" demo --json | tail -n 1
}

by_stale() {
  local file
  for file in addons/site/tab/built/wasm_exec.js internal/licenses/go.txt; do
    echo >>"$file"
    stage_placeholders
    deploy/tested-runtimes.sh approve
    refused "a changed $file" 'is stale'
    git checkout --quiet "$file"
  done
}

# update: an older installation takes the release's program and its companions from the coordinator at a URL.
update() {
  local old=$work/home/old file
  mkdir "$old"
  go build -ldflags "-X main.version=0.0.0" -o "$old/sheaf" ./cmd/sheaf
  echo old | tee "$old"/{sheaf-gpu,sheaf-licenses.txt} >/dev/null
  "${outside[@]}" SSL_CERT_FILE="$work/node/authority.pem" "$old/sheaf" client update --key "$(cat "$work/release.pub")" --from "$1/download"
  for file in sheaf sheaf-gpu sheaf-licenses.txt; do cmp "$old/$file" "$work/sheaf-$version-linux-$arch/$file"; done
}

# same FOLDER PATH...: the folder has these files and folders of the checkout.
same() {
  for path in "${@:2}"; do diff -r "$path" "$1/$path"; done
}

# units ROOT BIN: systemd understands the units that are installed under ROOT, and each starts the program in BIN.
units() {
  local unit said
  # The root needs what units refer to: the system's own units, and two programs.
  mkdir -p "$1/bin" "$1/usr/lib/systemd/system"
  cp /bin/sh /bin/chown "$1/bin"
  cp /lib/systemd/system/*.target "$1/usr/lib/systemd/system"
  for unit in deploy/*.service deploy/*.timer; do
    unit=${unit#deploy/}
    if ! said=$(systemd-analyze verify --man=no --root "$1" "$unit" 2>&1) || [ -n "$said" ]; then fail "$unit: $said"; fi
    # systemd does not look into a command for the shell.
    [[ $unit == *.timer ]] || grep -rqE --include "$unit" "^[^#]*[ =\"]$2/sheaf[ \"]" "$1" || fail "$unit does not start $2/sheaf"
    echo "$unit: verified"
  done
}

# give PROGRAM: its coordinator offers the release under the cluster's own certificate, and the page's line installs it.
give() {
  local port line file
  port=$(python3 -c 'import socket; s = socket.create_server(("127.0.0.1", 0)); t = socket.create_server(("127.0.0.1", 0)); print(s.getsockname()[1], t.getsockname()[1])')
  "${outside[@]}" "$1" coordinator --data "$work/node" --listen "127.0.0.1:${port% *}" --raft "127.0.0.1:${port#* }" --tls own --bootstrap \
    --release "$dist" >"$work/node.log" 2>&1 &
  for _ in {1..120}; do
    line=$(curl -fs --noproxy '*' --cacert "$work/node/authority.pem" "https://127.0.0.1:${port% *}/give" | tee "$work/give.html" | grep "sheaf-linux-$arch" |
      sed -n 's#.*<pre>\((mkdir.*\)</pre>.*#\1#p' | python3 -c 'import html, sys; print(html.unescape(sys.stdin.read()))') || true
    [ -z "$line" ] || break
    sleep 0.5
  done
  [ -n "$line" ] || fail "/give shows no line. The coordinator said: $(cat "$work/node.log")"
  echo "$line"
  "${outside[@]}" sh -c "$line && sheaf client preset quiet --json >/dev/null" 2>"$work/line.log" || fail "the line failed: $(cat "$work/line.log")"
  cmp "$("${outside[@]}" sh -lc 'command -v sheaf')" "$1" # a new login finds it
  sed 's/&#43;/+/g' "$work/give.html" | grep -F -- "-P $(cat "$work/release.pub")" >/dev/null || fail "/give does not name the release's key"
  for file in "${large[@]}"; do
    curl -fsS --noproxy '*' --cacert "$work/node/authority.pem" "https://127.0.0.1:${port% *}/download/$file" | cmp - "$work/$file"
  done
  update "https://127.0.0.1:${port% *}"
  kill $! && wait $!
}

by_package() {
  local root=$work/package
  release
  dpkg-deb --extract "$dist/sheaf_${version}_$arch.deb" "$root"
  same "$root/usr/share/doc/sheaf" README.md SECURITY.md docs deploy/prometheus deploy/grafana deploy/slurm/{backfill.sbatch,scavenger.conf}
  [ -f "$root$(sed -n 's#^Documentation=file://##p' "$root/usr/lib/systemd/system/sheaf-coordinator.service")" ] || fail "the coordinator's unit names a page that is not there"
  units "$root" /usr/bin
  cmp "$dist/sheaf-licenses.txt" "$root/usr/share/doc/sheaf/copyright"
  ls "$root"/usr/share/{man/man1/sheaf-job-run.1.gz,bash-completion/completions/sheaf} >/dev/null
  sweep "$root/usr/bin"
}

by_tarball() {
  local folder=$work/sheaf-$version-linux-$arch root=$work/tarball
  release
  tar -C "$work" -xf "$dist/${folder##*/}.tar.gz"
  same "$folder" README.md SECURITY.md docs deploy/prometheus deploy/grafana deploy/slurm/{backfill.sbatch,scavenger.conf}
  install -D -t "$root/usr/local/bin" "$folder/sheaf"
  install -D -m 644 -t "$root/etc/systemd/system" "$folder"/deploy/*.{service,timer}
  units "$root" /usr/local/bin
  give "$folder/sheaf"
  sweep "$folder"
}

refused "stale records" 'a release needs them' >/dev/null
for way in "$@"; do
  echo "--- $way"
  rm -rf "${work:?}/home" && mkdir "$work/home"
  "by_$way"
  echo "--- $way passed, after $SECONDS s"
done
