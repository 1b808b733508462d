#!/bin/sh
# check.sh builds llama.wasm, converts three real models, and compares its answers with those of transformers.
#
#   deploy/llama/check.sh DIRECTORY
#
# The directory must be new, and receives the models. SHEAF names the program, if it is not on the PATH.
set -eu

here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
SHEAF=$(realpath "$(command -v "${SHEAF:-sheaf}")")
export SHEAF
LLAMA=$("$here/build.sh")
export LLAMA
python3 "$here/testdata/test_tiny.py" -v
mkdir -- "${1:?usage: $0 DIRECTORY}"
cd -- "$1"
built=$(dirname "$LLAMA")
upstream=$built/llama.cpp
cp -r "$upstream/convert_hf_to_gguf.py" "$upstream/conversion" "$upstream/gguf-py/gguf" "$here/testdata/convert.py" .
cp "$here/../../examples/language/paragraphs.txt" texts.txt

# convert DIRECTORY MODEL TYPE
convert() {
	"$SHEAF" job run convert.py "$2" "$3" --model "$2" --gather "$1" --memory 4GiB --output 1GiB \
		--requirements "$here/../../examples/models/requirements.txt" --with sentencepiece \
		--input convert_hf_to_gguf.py --input conversion --input gguf --input texts.txt
}

convert smol HuggingFaceTB/SmolLM2-135M-Instruct q8_0
convert gpt2 distilbert/distilgpt2 f16
convert minilm sentence-transformers/all-MiniLM-L6-v2 q8_0
SHEAF_CLANG=clang-19 make -s -C "$built" -f "$here/Makefile" quantize.wasm
"$SHEAF" job run "$built/quantize.wasm" --input "$PWD/gpt2/model.gguf" --mkdir q4 --mkdir q4-exact --memory 2GiB --output 1GiB --gather .
python3 "$here/testdata/test_llama.py" -v

# The example, on a cluster with a liar.
example=$here/../../examples/language
{ cat "$example/job.yaml" && echo "runtime: $LLAMA"; } >smol/job.yaml
head -n 24 "$example/sentences.txt" | python3 "$example/ask.py" >smol/requests.jsonl
PORT=${PORT:-7741} "$example/cluster.sh" smol/job.yaml cluster
[ "$(grep -c '"status_code":200' cluster/answers.jsonl)" = 24 ]
