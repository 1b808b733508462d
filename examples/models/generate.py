"""Continues each line of texts.txt."""

import json
from pathlib import Path

from transformers import pipeline, set_seed

generate = pipeline("text-generation", model="distilbert/distilgpt2")
with open("answers.jsonl", "w") as answers:
    for prompt in Path("texts.txt").read_text().splitlines():
        set_seed(0)  # for each prompt, so that its answer does not depend on how the file is split
        print(json.dumps(generate(prompt, max_new_tokens=20)[0]), file=answers)
