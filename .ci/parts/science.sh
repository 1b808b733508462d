# shellcheck shell=bash
# The large Python runtimes. Building them takes too long for every run. A release takes them from this part.

# send_functions PACKAGE... tests the Python package for a user who has these packages.
send_functions() {
  python3 -m venv --clear "$BUILT/sender"
  "$BUILT/sender/bin/pip" install --quiet --no-compile "$(grep ^pytest= publisher/python/tests/requirements.txt)" "$@"
  SHEAF_SCIENCE=1 SHEAF_PROGRAM=$BUILT/both-engines PYTHONPATH=$PWD/publisher/python \
    "$BUILT/sender/bin/python" -m pytest -q -p no:cacheprovider publisher/python/tests/test_large_runtimes.py
}

check long runtimes "$PYTHON $AGENT" deploy/python deploy/tested-runtimes.sh examples/analysis go:addons/boinc/boincapp addons/site/tab .ci/{browser,wine.sh}
runtimes() {
  step "pandas, matplotlib, scipy and scikit-learn, from their sources"
  local packages
  read -ra packages < <(deploy/python/build.sh --science --packages)
  need "${packages[@]}" python3-venv
  SHEAF_PYTHON=$(deploy/python/build.sh --science)
  export SHEAF_PYTHON
  deploy/tested-runtimes.sh stage "${SHEAF_PYTHON%/*}"

  step "scripts, on both engines"
  CGO_ENABLED=1 go build -tags "wasmtime,$TAGS" -ldflags "-linkmode external -extldflags -static" -o "$BUILT/both-engines" ./cmd/sheaf
  deploy/python/science/check.sh "$BUILT/both-engines"

  step "pip install with the extra"
  publisher/python/check-science.sh "$BUILT/both-engines"

  step "functions, from the runtimes' own versions of the libraries and from older ones"
  local same
  mapfile -t same < <(grep -hE '^(numpy|pandas|scipy|scikit-learn)=' deploy/python/science/*.txt | cut -d ' ' -f 1)
  send_functions "${same[@]}" pyarrow==17.0.0
  send_functions numpy==1.26.4 pandas==2.2.3 scipy==1.13.1 scikit-learn==1.5.2 pyarrow==17.0.0

  step "an analysis by a Linux client, a Windows client, a tab and a BOINC client, beside a liar"
  need chromium boinc-client mmdebstrap gcc-mingw-w64-x86-64-win32
  need_node
  GOOS=windows CGO_ENABLED=1 CC=x86_64-w64-mingw32-gcc go build -tags wasmtime \
    -ldflags "-s -w -linkmode external -extldflags '-static -Wl,--stack,8388608'" -o "$BUILT/both-engines.exe" ./cmd/sheaf
  node .ci/browser/fleet.mjs "$BUILT/both-engines" "$BUILT/both-engines.exe"

  step "the libraries' own tests"
  deploy/python/numpy-tests/run.py --sheaf "$BUILT/both-engines" pandas matplotlib scipy sklearn

  deploy/tested-runtimes.sh approve # must come last
}
