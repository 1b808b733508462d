# shellcheck shell=bash disable=SC2034 # the parts use these
# Names for the inputs that many checks have. docs/build/ci.md explains the notation, and how to choose a check's inputs.

ALL_GO='*.go *.s go.mod go.sum'
PROGRAM=go:cmd/sheaf

NODE='go:coordinator go:cmd/sheaf/fullnode go:addons/s3 cmd/sheaf/internal/operator/coordinator.go'
OPERATOR="$NODE go:cmd/sheaf/internal/operator"
AGENT='go:addons/desktop/steer go:addons/containers go:addons/gpu go:addons/desktop/manage go:addons/desktop/cgroup addons/batch addons/desktop/run*.go'
DESKTOP='go:addons/desktop go:addons/batch'
SANDBOX='test:internal/sandbox lab/wasmtest task/matmul'
LIBRARY='go:publisher/cluster go:addons/porting go:addons/slurm go:addons/commons/quotes go:addons/boinc/boincimport go:cmd/sheaf/internal/projects'
JOBS=go:cmd/sheaf/internal/jobs
RUNTIME=go:addons/cpython/builtin
PYTHON="$RUNTIME $LIBRARY publisher/python pyproject.toml"

# What drives real processes, without the product that it imports.
HARNESS=':(glob)cmd/sheaf/*.go cmd/sheaf/testdata/add.wasm internal/sandbox/testdata/*.wasm go:examples'
HARNESS+=' lab/processes lab/faults lab/bench lab/trials lab/figures lab/boinchost lab/lab.go lab/loadgen lab/liar lab/freeport'

# script_files NAME...: the inputs for these scripts of cmd/sheaf.
script_files() { printf '%s ' "$HARNESS" && printf 'cmd/sheaf/testdata/script/%s.txt ' "$@"; }
