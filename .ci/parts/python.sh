# shellcheck shell=bash
# The Python runtime, scripts, and the Python package.

check short runtime test:deploy/python deploy/python '*.clang-tidy' "$RUNTIME"
runtime() {
  step "the runtime"
  need_compilers
  need clang-tidy-14 python3.11-dev zlib1g-dev
  clang-tidy-14 --quiet deploy/python/src/{main,numba,rewind}.c deploy/python/science/src/snapshot.c -- -std=gnu11 -isystem /usr/include/python3.11 -Wno-unknown-attributes \
    "-D__builtin_wasm_memory_size(i)=1U" "-D__builtin_wasm_memory_grow(i,n)=(n)"
  clang-tidy-14 --quiet deploy/python/science/src/{null,site}.c -- --target=wasm32-wasi -std=gnu11 -idirafter /usr/include # for zlib.h
  tests ./deploy/python -run .
}

check short package "$PYTHON $JOBS" '*.py'
package() {
  need_compilers
  step "the package: ruff, mypy and pytest"
  publisher/python/check.sh
}

check long on_a_cluster "$RUNTIME $JOBS $AGENT $(script_files numpy)"
on_a_cluster() {
  step "numpy on a cluster"
  tests ./cmd/sheaf -run "$(scripts numpy)" -args -long
}

check long numpy "$RUNTIME $LIBRARY" deploy/python/numpy-tests
numpy() {
  local packages
  read -ra packages < <(deploy/python/build.sh --packages) # the tests come with the sources
  need "${packages[@]}"
  need_sheaf
  step "one area of numpy's own tests; whoever changes the runtime runs all"
  deploy/python/numpy-tests/run.py --sheaf "$BUILT/sheaf" fft
}
