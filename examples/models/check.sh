#!/bin/sh
# check.sh runs the scripts in this directory as the manual does, and checks the files that they produce.
#
#   examples/models/check.sh DIRECTORY
#
# The directory must be new, and receives the results. The script needs espeak-ng, and Python's venv module.

set -eu

here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
sheaf=${SHEAF:-sheaf}
mkdir -- "${1:?usage: $0 DIRECTORY}"
cd -- "$1"
cp "$here"/*.py "$here"/*.txt "$here"/*.csv .
python3 -m venv venv
venv/bin/pip install --quiet optuna
mkdir clips pictures
espeak-ng -w clips/1.wav 'Good morning to you.'
espeak-ng -w clips/2.wav 'This is a test.'
cp "$here"/../../docs/pictures/*.png pictures

# run SCRIPT MODEL INPUT CHUNKSIZE gathers the script's files in a directory of its name.
run() {
	"$sheaf" job run "$1.py" --requirements requirements.txt --model "$2" --split "$3" --chunksize "$4" --gather "$1"
}

run embed sentence-transformers/all-MiniLM-L6-v2 texts.txt 2
run embed_onnx Xenova/all-MiniLM-L6-v2 texts.txt 2
venv/bin/python -c "
import numpy as np
a, b = np.load('embed/embeddings.npy'), np.load('embed_onnx/embeddings.npy')
assert a.shape == (4, 384) and np.abs(a - b).max() < 1e-5"

run generate distilbert/distilgpt2 texts.txt 2
tail -n 1 generate/answers.jsonl | grep 'Proteins fold into many shapes.'

run evaluate distilbert/distilbert-base-uncased-finetuned-sst-2-english reviews.csv 2
[ "$(grep -c ',1' evaluate/scores.csv)" = 4 ]

run transcribe openai/whisper-tiny clips 1
grep -i 'good morning' transcribe/transcripts.jsonl

pictures=$(find pictures -type f | wc -l)
run label timm/resnet18.a1_in1k pictures $(((pictures + 1) / 2))
[ "$(wc -l <label/labels.csv)" -eq $((pictures + 1)) ]

SHEAF_PROGRAM=$(command -v "$sheaf") PYTHONPATH=$here/../../publisher/python venv/bin/python tune.py | grep best
