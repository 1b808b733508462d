# shellcheck shell=bash
# llama.cpp in the sandbox.

check long answers "$PROGRAM" deploy/llama deploy/tested-runtimes.sh task/matmul/matmul.h examples/{language,local.sh,three.sh,models/requirements.txt}
answers() {
  local packages objects
  read -ra packages < <(deploy/llama/build.sh --packages)
  need "${packages[@]}" clang-tidy-19
  need_sheaf
  export SHEAF=$BUILT/sheaf
  step "build and lint"
  objects=$(dirname "$(deploy/llama/build.sh)")
  deploy/tested-runtimes.sh llama stage "$objects"
  make -s -C "$objects" -f "$PWD/deploy/llama/Makefile" lint
  step "three real models, compared with transformers"
  deploy/llama/check.sh "$BUILT/llama"
  deploy/tested-runtimes.sh llama approve # must come last
}
