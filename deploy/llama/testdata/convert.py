"""Converts a model with upstream's tool, and saves what transformers computes for some texts. It runs as a Sheaf task."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import torch
from huggingface_hub import snapshot_download
from sentence_transformers import SentenceTransformer
from transformers import AutoModelForCausalLM, AutoTokenizer

name, kind = sys.argv[1:]
folder = snapshot_download(name)
texts = Path("texts.txt").read_text().splitlines()
if name.startswith("sentence-transformers/"):
    reference = SentenceTransformer(name).encode(texts).tolist()
else:
    tokenizer, model = AutoTokenizer.from_pretrained(name), AutoModelForCausalLM.from_pretrained(name, dtype="float32")
    reference = []
    for text in texts:
        ids = tokenizer(text, return_tensors="pt").input_ids
        with torch.no_grad():
            reference.append([ids.shape[1], -model(ids, labels=ids).loss.item() * (ids.shape[1] - 1)])
    # The converter refuses the attention masks that old checkpoints contain, so it gets the weights as they were loaded.
    folder = shutil.copytree(
        folder, "/tmp/model", ignore=shutil.ignore_patterns("*.safetensors"), copy_function=shutil.copyfile
    )
    Path(folder).chmod(0o700)
    model.save_pretrained(folder)
converter = [sys.executable, "convert_hf_to_gguf.py", folder, "--outtype", kind, "--outfile", "model.gguf"]
subprocess.run(converter, check=True)
Path("reference.json").write_text(json.dumps(reference))
