# shellcheck shell=bash
# The runtimes that the program embeds are what their recipes give. Their committed records spare a commit the rebuilding,
# unless it changes a recipe.

rebuild() {
  local packages
  read -ra packages < <("deploy/$1/build.sh" --packages)
  need "${packages[@]}" zstd
  step "$1.wasm, from its recipe"
  addons/cpython/builtin/build.sh "$1" --check
}

built() { echo "addons/cpython/builtin/build.sh addons/cpython/builtin/$1.wasm.zst internal/licenses/$1.txt task/matmul/matmul.h"; }

check short cpython --committed "$(built python)" ':(glob)deploy/python/*.sh' deploy/python/{freeze.py,order.*,patches,src}
cpython() { rebuild python; }

# sheaf c++ is the compiler's driver.
check short llama --committed "$(built llama)" deploy/llama/{build.sh,Makefile,large-files.patch,include,src} task/tensors/tensors.h publisher/toolchain/{toolchain.go,support}
llama() {
  need_sheaf
  export SHEAF=$BUILT/sheaf
  rebuild llama

  step "its linter"
  need clang-tidy-19
  make -s -C "$(dirname "$(deploy/llama/build.sh)")" -f "$PWD/deploy/llama/Makefile" lint
}
