#!/bin/bash
# check.sh DIRECTORY runs the examples whose models have to be converted. The directory must be new, and sheaf on the PATH.
set -euo pipefail

here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
cache=${XDG_CACHE_HOME:-$HOME/.cache}
mkdir -- "${1:?usage: $0 DIRECTORY}"
cd -- "$1"
converted() { find "$cache/sheaf/models/converted" -name "$1" 2>/dev/null || true; }

echo "The converter belongs to the llama.cpp in llama.wasm."
checksum=$(sed -n 's/^checksum=//p' "$here/../../../deploy/llama/build.sh")
grep -q "upstreamSum = \"$checksum\"" "$here/../convert.go"

echo "A killed conversion leaves no model, and the next run repeats it."
converted 'SmolLM2-135M-Instruct-*' | xargs -r -d '\n' rm
sheaf example chat
sheaf job run chat &
job=$!
until [ -n "$(converted 'SmolLM2-135M-Instruct-*')" ]; do
	kill -0 "$job"
	sleep 0.5
done
kill -KILL "$job"
wait "$job" || true
[ -z "$(converted SmolLM2-135M-Instruct-Q8_0.gguf)" ]
sheaf job run chat --gather chat/answers
grep Paris chat/answers/answers.jsonl

echo "Embeddings tell a cat from prices, and a second run converts nothing."
sheaf example embeddings
sheaf job run embeddings --upgrade
HF_HUB_OFFLINE=1 sheaf job run embeddings --gather embeddings/answers 2>said
if grep -i converting said; then exit 1; fi
python3 - <<'END'
import json

with open("embeddings/answers/answers.jsonl") as answers:
    cat, kitten, prices = (text["embedding"] for text in json.load(answers)["response"]["body"]["data"])
near, far = (sum(a * b for a, b in zip(cat, other)) for other in (kitten, prices))
assert len(cat) == 384 and near > 0.5 and far < 0.2, (near, far)
END

echo "Pieces that end inside a tensor add up to what the unchanged converter writes, and so does Sheaf's file."
name=sentence-transformers/all-MiniLM-L6-v2
repository=${HF_HUB_CACHE:-${HF_HOME:-$cache/huggingface}/hub}/models--${name/\//--}
commit=$(cat "$repository/refs/main")
cp -rL "$repository/snapshots/$commit" model
rm -f model/README.md # other programs may have fetched it, and the converter would quote it
cp "$here/../convert.py" .
cp "$cache/sheaf/environments/archives/$checksum"/*.tar.gz upstream.tar.gz
cat >pieces.sh <<END
set -e
python convert.py $name $commit 0 5000001
mv piece pieces.gguf
python convert.py $name $commit 5000001 99000000
cat piece >>pieces.gguf
python /tmp/upstream/convert_hf_to_gguf.py model --outtype q8_0 --outfile whole.gguf --metadata /tmp/source
END
{
	echo "command: [sh, pieces.sh]"
	echo "inputs: [pieces.sh, convert.py, upstream.tar.gz, model]"
	grep -E '^(requirements|split):' "$here/../convert.go"
	echo "limits: {memory: 4GiB, output: 1GiB}"
} >pieces.yaml
sheaf job run pieces.yaml --gather pieces
cmp pieces/whole.gguf pieces/pieces.gguf
converted all-MiniLM-L6-v2-Q8_0.gguf | xargs -d '\n' sha256sum | grep "$(sha256sum <pieces/whole.gguf | cut -c 1-64)"
