"""Compares the tokens per CPU second of llama.wasm with those of native llama.cpp, in turns, including loading.

Usage: measure.py LLAMA_WASM BATCHED_BENCH MODEL [RUNS]. SHEAF names the program, if it is not on the PATH.
"""

import json
import os
import resource
import shutil
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

SHAPES = ((128, 12, 16), (32, 128, 32))  # requests, and the tokens in each prompt and each answer
LIMITS = ("--memory=2GiB", "--tensors=4GiB")


def cpu_seconds(command: list[str]) -> float:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run(command, check=True, capture_output=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def answers_to(module: str, model: str, bodies: list[dict[str, Any]]) -> tuple[float, list[dict[str, Any]]]:
    """Returns the CPU seconds of a task with some requests, and the bodies of its answers."""
    with tempfile.TemporaryDirectory() as folder:
        inputs, outputs = Path(folder, "in"), Path(folder, "out")
        inputs.mkdir()
        shutil.copy(model, inputs / "model.gguf")
        with open(inputs / "requests.jsonl", "w") as file:
            for i, body in enumerate(bodies):
                print(json.dumps({"custom_id": str(i), "url": "/v1/completions", "body": body}), file=file)
        sheaf = os.environ.get("SHEAF", "sheaf")
        seconds = cpu_seconds([sheaf, "task", "run", module, f"--in={inputs}", f"--out={outputs}", *LIMITS])
        lines = (outputs / "answers.jsonl").read_bytes().splitlines()
        return seconds, [json.loads(line)["response"]["body"] for line in lines]


def in_sandbox(module: str, model: str, requests: int, prompt: int, answer: int) -> float:
    prompts = [[1000 + (37 * i + 101 * k) % 20000 for k in range(prompt)] for i in range(requests)]
    bodies = [{"prompt": p, "max_tokens": answer + 1, "temperature": 0} for p in prompts]  # the last token is never read
    seconds, answers = answers_to(module, model, bodies)
    return int(sum(a["usage"]["total_tokens"] - 1 for a in answers)) / seconds


def native(bench: str, model: str, requests: int, prompt: int, answer: int) -> float:
    tokens = requests * (prompt + answer)
    flags = f"--threads 1 --flash-attn on --ctx-size {tokens} -npp {prompt} -ntg {answer} -npl {requests}"
    return tokens / cpu_seconds([bench, "--model", model, *flags.split()])


def main(module: str, bench: str, model: str, runs: str = "3") -> None:
    for shape in SHAPES:
        pairs = [(in_sandbox(module, model, *shape), native(bench, model, *shape)) for _ in range(int(runs))]
        ours, theirs = (statistics.median(speeds) for speeds in zip(*pairs))
        ratio = statistics.median(a / b for a, b in pairs)
        print(
            "{} requests of {} + {} tokens:".format(*shape), f"{ours:.0f} and {theirs:.0f} tokens/s, ratio {ratio:.2f}"
        )


if __name__ == "__main__":
    main(*sys.argv[1:])
