# shellcheck shell=bash
# llama.cpp in the sandbox.

check long answers "$PROGRAM" deploy/llama task/matmul/matmul.h examples/models/requirements.txt examples/language/paragraphs.txt
answers() {
  local packages
  read -ra packages < <(deploy/llama/build.sh --packages)
  need "${packages[@]}" clang-tidy-19
  need_sheaf
  export SHEAF=$BUILT/sheaf
  step "build and lint"
  make -s -C "$(dirname "$(deploy/llama/build.sh)")" -f "$PWD/deploy/llama/Makefile" lint
  step "three real models, compared with transformers"
  deploy/llama/check.sh "$BUILT/llama"
}
