# shellcheck shell=bash
# The large Python runtimes. Building them takes too long for every run. A release takes them from this part.

long() {
  step "pandas, matplotlib, scipy and scikit-learn, from their sources"
  local packages
  read -ra packages < <(deploy/python/build.sh --science --packages)
  need "${packages[@]}" python3-venv
  SHEAF_PYTHON=$(deploy/python/build.sh --science)
  export SHEAF_PYTHON
  deploy/tested-runtimes.sh stage "${SHEAF_PYTHON%/*}"

  step "scripts, on both engines"
  CGO_ENABLED=1 go build -tags wasmtime,netgo,osusergo -ldflags "-linkmode external -extldflags -static" -o "$BUILT/both-engines" ./cmd/sheaf
  deploy/python/science/check.sh "$BUILT/both-engines"

  step "pip install with the extra"
  publisher/python/check-science.sh "$BUILT/both-engines"

  step "an analysis on a cluster, beside a liar"
  cluster analysis DIR

  step "the libraries' own tests"
  deploy/python/numpy-tests/run.py --sheaf "$BUILT/both-engines" pandas matplotlib scipy sklearn

  deploy/tested-runtimes.sh approve # must come last
}
