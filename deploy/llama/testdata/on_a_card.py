"""Checks and times everything on this machine's graphics card, with seeded models of the shape of Llama 3 8B.

It needs sheaf and sheaf-gpu on the PATH, 20 GB on the card and on the disk, and about ten minutes.
"""

import argparse
import json
import os
import random
import struct
import subprocess
import tempfile
import time
from pathlib import Path

from test_architectures import TYPES, WORDS, seeded, text, typed

PROMPT, ANSWER, VOCABULARY = 256, 128, 128256
MIXTURES = {"Q8_0": ("Q8_0", "Q8_0"), "Q4_K_M": ("Q4_K", "Q6_K")}


def write_model(path, usual, finer, layers, width):
    hidden, narrow = width * 7 // 2, width // 4
    keys, _ = seeded("llama", layers=0)
    sizes = {"embedding_length": width, "feed_forward_length": hidden, "block_count": layers, "context_length": 8192}
    sizes |= {"attention.head_count": width // 128, "attention.head_count_kv": narrow // 128}
    keys |= {"llama." + key: value for key, value in sizes.items()}
    words = WORDS + [f"▁{i}" for i in range(len(WORDS), VOCABULARY)]
    kinds = [2, 3, 3] + [6] * 256 + [1] * (VOCABULARY - 259)
    keys["tokenizer.ggml.tokens"] = struct.pack("<IIQ", 9, 8, VOCABULARY) + b"".join(map(text, words))
    keys["tokenizer.ggml.token_type"] = struct.pack(f"<IIQ{VOCABULARY}i", 9, 5, VOCABULARY, *kinds)

    shapes = {"token_embd": (usual, width, VOCABULARY), "output": (finer, width, VOCABULARY), "output_norm": ("F32", width, 1)}
    for i in range(layers):
        some = (usual, finer)[i % 2]
        layer = {"attn_norm": ("F32", width, 1), "attn_q": (usual, width, width), "attn_k": (usual, width, narrow)}
        layer |= {"attn_v": (some, width, narrow), "attn_output": (usual, width, width), "ffn_norm": ("F32", width, 1)}
        layer |= {"ffn_gate": (usual, width, hidden), "ffn_up": (usual, width, hidden), "ffn_down": (some, hidden, width)}
        shapes |= {f"blk.{i}.{name}": shape for name, shape in layer.items()}

    r, blocks = random.Random(1), 4099  # which repeat, out of step with the rows
    types = TYPES | {"F32": (0, 1, lambda *_: struct.pack("<f", 1))}
    pools = {kind: b"".join(types[kind][2](r, width**-0.5) for _ in range(blocks)) for kind in (usual, finer, "F32")}
    head = b"GGUF" + struct.pack("<IQQ", 3, len(shapes), len(keys)) + b"".join(text(k) + typed(v) for k, v in keys.items())
    lengths = [columns * rows // types[kind][1] * (len(pools[kind]) // blocks) for kind, columns, rows in shapes.values()]
    for i, (name, (kind, columns, rows)) in enumerate(shapes.items()):
        head += text(name + ".weight") + struct.pack("<IQQIQ", 2, columns, rows, types[kind][0], sum(lengths[:i]))
    with path.open("wb") as file:
        file.write(head + bytes(-len(head) % 32))
        for (kind, _, _), length in zip(shapes.values(), lengths):
            file.write((pools[kind] * (length // len(pools[kind]) + 1))[:length])


def run_job(model, requests):
    """Returns the tokens a second of a whole job."""
    r = random.Random(1)
    with tempfile.TemporaryDirectory() as folder:
        bodies = [{"prompt": "".join(r.choices("abcdefgh", k=PROMPT - 2)), "max_tokens": ANSWER} for _ in range(requests)]
        lines = [json.dumps({"custom_id": str(i), "url": "/v1/completions", "body": body}) for i, body in enumerate(bodies)]
        Path(folder, "requests.jsonl").write_text("\n".join(lines))
        began = time.monotonic()
        command = ["sheaf", "job", "run", "requests.jsonl", "--model", model, "--gather=.", "--gpu"]
        subprocess.run(command, cwd=folder, env=os.environ | {"XDG_CACHE_HOME": folder}, check=True)  # with no earlier results
        seconds = time.monotonic() - began
        answers = [json.loads(line)["response"]["body"] for line in Path(folder, "answers.jsonl").read_bytes().splitlines()]
    return sum(a["usage"]["total_tokens"] for a in answers) / seconds


def run_task(model, *flags):
    """Returns the outputs' digest and the work of a task that scores and continues two short texts."""
    with tempfile.TemporaryDirectory(dir=model.parent) as folder:
        Path(folder, model.name).hardlink_to(model)
        body = {"prompt": ["a comet", "is"], "max_tokens": 4, "logprobs": 5, "echo": True}
        Path(folder, "requests.jsonl").write_text(json.dumps({"custom_id": "a", "url": "/v1/completions", "body": body}))
        command = ["sheaf", "task", "run", model.with_name("llama.wasm"), "--in", folder, "--tensors=10GiB", "--memory=1GiB", "--json"]
        done = json.loads(subprocess.run([*command, *flags], stdout=subprocess.PIPE, check=False).stdout)
    assert done["ok"], done
    assert not flags or (done["gpu"]["products"] and "dropped" not in done["gpu"]), done
    return done["output"], done["work"]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--peer", help="llama-batched-bench, built with its best back end for the card")
    parser.add_argument("--tests", help="what go test -c makes of addons/gpu/vulkan, if this machine has no Go; or none")
    parser.add_argument("--module", help="llama.wasm, if this machine has no zstd")
    parser.add_argument("--requests", type=int, default=2000)
    parser.add_argument("--layers", type=int, default=32)
    parser.add_argument("--width", type=int, default=4096)
    args, root = parser.parse_args(), Path(__file__).parents[3]
    if args.tests != "none":
        tests = [args.tests] if args.tests else ["go", "test", "-v", root / "addons/gpu/vulkan", "-args"]
        subprocess.run([*tests, "-card", "-test.v", "-test.bench=Model", "-test.benchtime=1x"], check=True)
    with tempfile.TemporaryDirectory() as folder:
        model, embedded = Path(folder, "model.gguf"), root / "addons/cpython/builtin/llama.wasm.zst"
        module = Path(args.module).read_bytes() if args.module else subprocess.check_output(["zstdcat", embedded])
        model.with_name("llama.wasm").write_bytes(module)
        for name, mixture in MIXTURES.items():
            write_model(model, *mixture, args.layers, args.width)
            assert run_task(model, "--gpu") == run_task(model), f"{name}: the card and the CPU differ"
            print(f"{name}: the card and the CPU agree", flush=True)
            print(f"{name}: a job computes {run_job(model, args.requests):.0f} tokens a second", flush=True)
            if args.peer:
                shape = f"-ngl 99 -fa on -c {256 * (PROMPT + ANSWER)} -npp {PROMPT} -ntg {ANSWER} -npl 64,256"
                subprocess.run([args.peer, "--model", model, *shape.split()], check=True)


if __name__ == "__main__":
    main()
