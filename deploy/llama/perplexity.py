"""Compares the perplexity of llama.wasm with that of native llama.cpp, on the same file and tokens.

Usage: perplexity.py LLAMA_WASM LLAMA_CPP_BIN MODEL TEXT. SHEAF names the program, if it is not on the PATH.
The model's tokenizer must not add a token at the start.
"""

import json
import math
import sys
from pathlib import Path
from subprocess import STDOUT, check_output

from measure import answers_to

WINDOW, WINDOWS = 256, 8  # llama-perplexity scores the second half of each


def main(module: str, programs: str, model: str, text: str) -> None:
    files = ["--model", model, "--file", text]
    tokens = json.loads(check_output([Path(programs, "llama-tokenize"), *files, "--ids", "--log-disable"]))
    windows = [tokens[i * WINDOW :][:WINDOW] for i in range(WINDOWS)]
    _, answers = answers_to(module, model, [{"prompt": w, "echo": True, "logprobs": 0, "max_tokens": 0} for w in windows])
    scores = [s for answer in answers for s in answer["choices"][0]["logprobs"]["token_logprobs"][WINDOW // 2 + 1 :]]
    ours = math.exp(-sum(scores) / len(scores))

    command = [str(Path(programs, "llama-perplexity")), *files, "--ctx-size", str(WINDOW), "--chunks", str(WINDOWS)]
    theirs = float(check_output(command, stderr=STDOUT, text=True).split("PPL = ")[1].split()[0])
    print(f"{ours:.3f} and {theirs:.3f} on {len(scores)} tokens, ratio {ours / theirs:.4f}")


if __name__ == "__main__":
    main(*sys.argv[1:])
