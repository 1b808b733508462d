# shellcheck shell=bash
# llama.cpp in the sandbox.

check short requests "$PROGRAM" deploy/llama/testdata/test_{tiny,architectures}.py
requests() {
  need python3 zstd
  need_sheaf
  step "requests, schemas and refusals, with a tiny model"
  SHEAF=$BUILT/sheaf python3 deploy/llama/testdata/test_tiny.py

  step "each architecture on tensors, against upstream's back end"
  zstdcat addons/cpython/builtin/llama.wasm.zst >"$OUTPUT/llama.wasm"
  SHEAF=$BUILT/sheaf LLAMA=$OUTPUT/llama.wasm python3 deploy/llama/testdata/test_architectures.py
}

check short rows "$PROGRAM" publisher/python/sheaf deploy/llama/testdata/test_{tiny,rows}.py
rows() {
  need python3
  need_sheaf
  step "labelling a table with a tiny model, here and on a cluster"
  SHEAF=$BUILT/sheaf python3 -B deploy/llama/testdata/test_rows.py
}

check long liar "$PROGRAM" go:cmd/sheaf-gpu deploy/llama/testdata/test_{liar,architectures}.py
liar() {
  need python3
  need_sheaf
  need_vulkan
  go build -o "$BUILT" ./cmd/sheaf-gpu
  step "a cluster with a card, a CPU, and a liar who runs a smaller model"
  SHEAF=$BUILT/sheaf python3 deploy/llama/testdata/test_liar.py -v
}

check long names "$RUNTIME $SANDBOX" go:addons/models addons/models/testdata addons/python/scripts/models.go deploy/llama/build.sh examples/{chat,embeddings}
names() {
  need python3
  need_sheaf
  step "the examples, with models that have to be converted"
  PATH=$BUILT:$PATH addons/models/testdata/check.sh "$BUILT/names"
}

check long answers "$RUNTIME $SANDBOX" deploy/llama go:addons/models examples/{language,local.sh,three.sh,models/requirements.txt}
answers() {
  local packages
  read -ra packages < <(deploy/llama/build.sh --packages)
  need "${packages[@]}"
  need_sheaf
  step "three real models, compared with transformers"
  SHEAF=$BUILT/sheaf deploy/llama/check.sh "$BUILT/llama"
}
