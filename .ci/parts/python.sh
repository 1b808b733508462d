# shellcheck shell=bash
# The Python runtime, scripts, and the Python package.

need_compilers
SHEAF_PYTHON=$(deploy/python/build.sh)
export SHEAF_PYTHON

short() {
  step "the runtime"
  need clang-tidy-14
  clang-tidy-14 --quiet deploy/python/src/{main,rewind,unfreeze}.c deploy/python/science/src/snapshot.c -- -std=gnu11 -isystem /usr/include/python3.11 -Wno-unknown-attributes \
    "-D__builtin_wasm_memory_size(i)=1U" "-D__builtin_wasm_memory_grow(i,n)=(n)"
  clang-tidy-14 --quiet deploy/python/science/src/{null,site}.c -- --target=wasm32-wasi -std=gnu11 -idirafter /usr/include # for zlib.h
  tests ./deploy/python -run .

  step "the package: ruff, mypy and pytest"
  publisher/python/check.sh

  step "the tutorial"
  tests ./cmd/sheaf -run TestTutorial
}

long() {
  step "scripts on a cluster"
  tests ./cmd/sheaf -run "$(scripts python numpy array array_setup array_warnings slurm_import)" -args -long

  step "one area of numpy's own tests; whoever changes the runtime runs all"
  deploy/python/numpy-tests/run.py --sheaf "$BUILT/sheaf" fft
}
