"""Tests of llama.wasm on Sheaf's tensors, with small seeded models. Upstream's own back end computes what is expected.

SHEAF names the program, and LLAMA the module.
"""

import hashlib
import json
import math
import os
import random
import struct
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

WORDS = ["<unk>", "<s>", "</s>", *(f"<0x{byte:02X}>" for byte in range(256)), "▁"]
WIDTH, HIDDEN, HEAD, HEADS, SHARED = 256, 512, 64, 4, 2

# The number of a type, the values of a block, and a block whose values have a deviation of about s.
TYPES = {
    "Q4_0": (2, 32, lambda r, s: struct.pack("<e", r.choice([-s, s]) / 4.6) + r.randbytes(16)),
    "Q5_0": (6, 32, lambda r, s: struct.pack("<e", r.choice([-s, s]) / 9.2) + r.randbytes(20)),
    "Q8_0": (8, 32, lambda r, s: struct.pack("<e", s / 74) + r.randbytes(32)),
    "Q4_K": (12, 256, lambda r, s: struct.pack("<ee", s / 260, s / 260 * 7.5) + r.randbytes(140)),
    "Q5_K": (13, 256, lambda r, s: struct.pack("<ee", s / 530, s / 530 * 15.5) + r.randbytes(172)),
    "Q6_K": (14, 256, lambda r, s: r.randbytes(208) + struct.pack("<e", s / 1370)),
}


def text(s):
    return struct.pack("<Q", len(s.encode())) + s.encode()


def typed(value):
    if isinstance(value, bytes):
        return value
    if isinstance(value, str):
        return struct.pack("<I", 8) + text(value)
    kind, form = {bool: (7, "?"), int: (4, "I"), float: (6, "f")}[type(value)]
    return struct.pack("<I" + form, kind, value)


def gguf(keys, tensors):
    """Each tensor is its type, shape and bytes."""
    head = b"GGUF" + struct.pack("<IQQ", 3, len(tensors), len(keys))
    head += b"".join(text(key) + typed(value) for key, value in keys.items())
    body = bytearray()
    for name, (kind, shape, data) in tensors.items():
        head += text(name) + struct.pack(f"<I{len(shape)}QIQ", len(shape), *shape, kind, len(body))
        body += data + bytes(-len(data) % 32)
    return head + bytes(-len(head) % 32) + body


def seeded(arch, types=("Q8_0",), layers=2, seed=1, **settings):
    """Returns the keys and tensors of a model. Its matrices take turns with the types."""
    r, tensors = random.Random(seed), {}

    def matrix(name, width, rows, deviation=None):
        kind, values, block = TYPES[types[len(tensors) % len(types)]]
        blocks = (block(r, deviation or width**-0.5) for _ in range(width * rows // values))
        tensors[name + ".weight"] = kind, [width, rows], b"".join(blocks)

    def floats(name, shape, mean, deviation):
        values = [r.gauss(mean, deviation) for _ in range(math.prod(shape))]
        tensors[name] = 0, shape, struct.pack(f"<{len(values)}f", *values)

    def norm(name, width=WIDTH):
        floats(name + ".weight", [width], 1, 0.2)
        if "bert" in arch:
            floats(name + ".bias", [width], 0, 0.2)

    def linear(name, width, rows, bias):
        matrix(name, width, rows)
        if bias:
            floats(name + ".bias", [rows], 0, 0.5)

    shared = HEADS if "bert" in arch else SHARED
    matrix("token_embd", WIDTH, len(WORDS), 1 if "bert" in arch else 0.1)
    norm("token_embd_norm" if "bert" in arch else "output_norm")
    if "bert" in arch:
        floats("token_types.weight", [WIDTH, 2], 0, 0.5)
    if arch == "bert":
        floats("position_embd.weight", [WIDTH, 320], 0, 1)
    if arch == "llama":
        floats("rope_freqs.weight", [HEAD // 2], 4, 0.5)
        matrix("output", WIDTH, len(WORDS), 0.1)
    if arch == "gemma-embedding":
        matrix("dense_2", WIDTH, HIDDEN)
        matrix("dense_3", HIDDEN, WIDTH)
    for layer in (f"blk.{i}." for i in range(layers)):
        parts = {"qkv": 3 * HEADS} if arch == "nomic-bert" else {"q": HEADS, "k": shared, "v": shared}
        for part, heads in parts.items():
            linear(layer + "attn_" + part, WIDTH, heads * HEAD, arch in ("qwen2", "bert"))
        linear(layer + "attn_output", WIDTH, WIDTH, arch == "bert")
        for part in ["up"] if arch == "bert" else ["up", "gate"]:
            linear(layer + "ffn_" + part, WIDTH, HIDDEN, arch == "bert")
        linear(layer + "ffn_down", HIDDEN, WIDTH, arch == "bert")
        for name in ["attn_output_norm", "layer_output_norm"] if "bert" in arch else ["attn_norm", "ffn_norm"]:
            norm(layer + name)
        for name in ["attn_q_norm", "attn_k_norm"] if arch == "qwen3" or "gemma" in arch else []:
            norm(layer + name, HEAD)
        for name in ["post_attention_norm", "post_ffw_norm"] if "gemma" in arch else []:
            norm(layer + name)

    sizes = {"context_length": 320, "embedding_length": WIDTH, "feed_forward_length": HIDDEN, "block_count": layers}
    attention = {"head_count": HEADS, "head_count_kv": shared, "layer_norm_rms_epsilon": 1e-6, "layer_norm_epsilon": 1e-12}
    sizes |= {"attention." + key: value for key, value in attention.items()}
    keys = {f"{arch}.{key.replace('__', '.')}": value for key, value in (sizes | settings).items()}
    keys |= {"general.architecture": arch, "tokenizer.ggml.model": "llama", "tokenizer.ggml.token_type_count": 2}
    keys["tokenizer.ggml.tokens"] = struct.pack("<IIQ", 9, 8, len(WORDS)) + b"".join(map(text, WORDS))
    keys["tokenizer.ggml.token_type"] = struct.pack("<IIQ260i", 9, 5, 260, 2, 3, 3, *[6] * 256, 1)
    return keys, tensors


def unrounded(model):
    """Turns Q8_0 weights into floats, because the other back end would round them again too."""
    keys, tensors = model[0], dict(model[1])
    for name, (kind, shape, data) in tensors.items():
        if kind == TYPES["Q8_0"][0]:
            values = [step * level for step, *levels in struct.iter_unpack("<e32b", data) for level in levels]
            tensors[name] = 0, shape, struct.pack(f"<{len(values)}f", *values)
    return keys, tensors


def lettered():
    """Returns a model whose likeliest tokens are letters, so that a text names them."""
    keys, tensors = seeded("llama")
    kind, shape, data = tensors["output.weight"]
    row, letters = len(data) // len(WORDS), range(3 + ord("a"), 3 + ord("z"))
    rows = [data[i * row :][:row] if i in letters else bytes(row) for i in range(len(WORDS))]
    tensors["output.weight"] = kind, shape, b"".join(rows)
    return keys, tensors


def interrupt(command, state, seconds):
    """Kills a task at its first checkpoint after some time, or after less if it finishes first."""
    while not state.exists():
        with subprocess.Popen([*command, f"--checkpoint-every={seconds:f}s"], stdout=subprocess.DEVNULL) as task:
            while task.poll() is None and not (state.exists() and state.stat().st_size):
                time.sleep(0.002)
            task.kill()
        seconds /= 2


def work(done):
    return json.loads(done.stdout)["work"]


def run(files, bodies, tensors="64MiB", interrupt_after=0):
    """Returns the finished command and the bodies of the answers. files is a model's keys and tensors, or its files."""
    if isinstance(files, tuple):
        files = {"model.gguf": gguf(*files)}
    with tempfile.TemporaryDirectory() as folder:
        inputs, outputs = Path(folder, "in"), Path(folder, "out")
        inputs.mkdir()
        for name, content in files.items():
            (inputs / name).write_bytes(content)
        urls = ["/v1/embeddings" if "input" in body else "/v1/completions" for body in bodies]
        lines = [json.dumps({"custom_id": "a", "url": url, "body": body}) for url, body in zip(urls, bodies)]
        (inputs / "requests.jsonl").write_text("\n".join(lines))
        command = [os.environ["SHEAF"], "task", "run", os.environ["LLAMA"], f"--in={inputs}", f"--out={outputs}"]
        command += ["--json", "--memory=1GiB", *([f"--tensors={tensors}"] if tensors else [])]
        if interrupt_after:
            command += [f"--checkpoint={folder}/state"]
            interrupt(command, Path(folder, "state"), interrupt_after)
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        done.stderr += json.loads(done.stdout).get("stderr", "")
        answers = outputs / "answers.jsonl"
        lines = answers.read_bytes().splitlines() if answers.exists() else []
        return done, [json.loads(line)["response"]["body"] for line in lines]


def prompt(length, seed=0):
    return random.Random(seed).choices(range(3, len(WORDS)), k=length)


def scoring(tokens):
    return {"prompt": tokens, "echo": True, "logprobs": 1, "max_tokens": 0}


def numbers(answer):
    return answer["data"][0]["embedding"] if "data" in answer else answer["choices"][0]["logprobs"]["token_logprobs"][1:]


def distance(got, want):
    """Returns the typical difference, as a fraction of how much the expected numbers vary."""
    mean = sum(want) / len(want)
    return math.dist(got, want) / math.dist(want, [mean] * len(want))


WINDOW = {"attention__sliding_window": 24, "attention__sliding_window_pattern": 2, "rope__freq_base": 1e6}
DENSE = {"dense_2_feat_in": WIDTH, "dense_2_feat_out": HIDDEN, "dense_3_feat_in": HIDDEN, "dense_3_feat_out": WIDTH}
YARN = {"rope__scaling__type": "yarn", "rope__scaling__factor": 4.0, "rope__scaling__original_context_length": 80}
SCALED = {"attention__temperature_scale": 0.1, "rope__scaling__original_context_length": 310}
MODELS = [
    ("llama", {"types": ["Q4_K", "Q6_K", "Q5_K"]}),
    ("mistral3", YARN | SCALED | {"types": ["Q4_0", "Q5_0"]}),
    ("qwen2", YARN),
    ("qwen3", {}),
    ("qwen3", {"pooling_type": 3}),
    ("gemma3", WINDOW | {"rope__scaling__type": "linear", "rope__scaling__factor": 8.0}),
    ("gemma-embedding", WINDOW | DENSE | {"pooling_type": 1}),
    ("bert", {"pooling_type": 1, "attention__causal": False}),
    ("nomic-bert", {"pooling_type": 2, "attention__causal": False}),
]


class OnTensors(unittest.TestCase):
    def answers(self, *args):
        done, answers = run(*args)
        self.assertEqual(done.returncode, 0, done.stderr)
        return answers

    def test_each_architecture_agrees_with_upstream(self):
        for arch, settings in MODELS:
            with self.subTest(arch, **settings):
                model, prompts = seeded(arch, **settings), [prompt(300), prompt(9), prompt(70)]
                bodies = [{"input": p} if "pooling_type" in settings else scoring(p) for p in prompts]
                self.assertIn("raise limits.tensors", run(model, bodies, "1MiB")[0].stderr, "it does not run on tensors")
                ours, theirs = self.answers(model, bodies), self.answers(unrounded(model), bodies, None)
                for got, want in zip(ours, theirs, strict=True):
                    self.assertLess(distance(numbers(got), numbers(want)), 0.06)

    def test_large_biases_of_keys_do_not_drown_attention(self):
        keys, tensors = seeded("qwen2", rope__freq_base=1e6)
        bias = [0.0] * SHARED * HEAD
        bias[HEAD - 1 :: HEAD] = [400.0] * SHARED  # as in the first layer of Qwen 2.5, in the pair that turns least
        tensors["blk.0.attn_k.bias"] = 0, [len(bias)], struct.pack(f"<{len(bias)}f", *bias)
        [got], [want] = (self.answers((keys, tensors), [scoring(prompt(100))], size) for size in ("64MiB", None))
        self.assertLess(distance(numbers(got), numbers(want)), 0.06)

    def test_an_answer_depends_on_nothing_but_its_request(self):
        model, endless = seeded("gemma3", **WINDOW), {"logit_bias": {"2": -100}}
        rules = [{}, {"temperature": 0}, {"top_k": 5}, {"top_p": 0.5, "min_p": 0.1}, endless, {"presence_penalty": 1}]
        bodies = [{"prompt": prompt(5 + 7 * i, i), "max_tokens": 5 * i, "logprobs": i % 4, **rules[i % 6]} for i in range(24)]
        bodies.append({"prompt": prompt(3), "max_tokens": 300, **endless})  # it outgrows its room in the cache
        together = self.answers(model, bodies)
        self.assertEqual(together[-1]["usage"]["completion_tokens"], 300)
        self.assertEqual(self.answers(model, bodies[::-1], "11MiB")[::-1], together)
        self.assertEqual(self.answers(model, bodies[8:9]), together[8:9])

    def test_a_claimed_answer_changes_only_the_work(self):
        files = {"model.gguf": gguf(*lettered())}
        rules = [{"top_k": 4}, {"temperature": 0, "echo": True}, {"top_k": 4, "n": 3, "stop": "e"}, {"top_k": 4, "presence_penalty": 1}]
        for rule in rules:
            bodies = [{"prompt": "a b", "max_tokens": 200, "logprobs": 1, **rule}]
            done, want = run(files, bodies)
            honest = json.dumps({"response": {"body": want[0]}})
            text = want[0]["choices"][0]["text"]
            for claim in honest, honest.replace(text, text[:50] + "zz" + text[50:]), honest.replace(text, "z" * 9999), "[" * 9999, "7":
                with self.subTest(claim[:9], **rule):
                    checked, got = run(files | {"sheaf-claimed-answers.txt": claim.encode()}, bodies)
                    self.assertEqual(got, want)
                    if claim == honest and "stop" not in rule:
                        self.assertLess(work(checked), work(done))

    def test_an_interrupted_task_gives_the_same_answers_and_work(self):
        model = seeded("gemma3", **WINDOW)
        bodies = [{"prompt": prompt(5 + i, i), "max_tokens": 3 * i, "logprobs": 1, "echo": True} for i in range(60)]
        done, want = run(model, bodies, "11MiB")
        resumed, got = run(model, bodies, "11MiB", interrupt_after=json.loads(done.stdout)["seconds"] / 2)
        self.assertEqual(resumed.returncode, 0, resumed.stdout)
        self.assertIn("resumes from its checkpoint", resumed.stderr)
        self.assertEqual((got, work(resumed)), (want, work(done)))

    def test_one_pass_gives_the_scores_of_generating(self):
        keys, tensors = lettered()
        body = {"prompt": prompt(20), "max_tokens": 128, "logprobs": 1, "top_k": 4}
        [choice] = self.answers((keys, tensors), [body])[0]["choices"]
        [scored] = self.answers((keys, tensors), [scoring(prompt(20) + [3 + ord(c) for c in choice["text"]])])
        self.assertEqual(len(choice["text"]), 128)
        self.assertEqual(numbers(scored)[-128:], choice["logprobs"]["token_logprobs"])

    def test_a_bias_changes_no_score(self):
        model, body = seeded("llama"), {"prompt": prompt(5), "max_tokens": 1, "logprobs": 0, "logit_bias": {"77": 100}}
        biased, scored = self.answers(model, [body, scoring([*prompt(5), 77])])
        self.assertEqual(biased["choices"][0]["logprobs"]["token_logprobs"], numbers(scored)[-1:])

    def test_tokens_are_drawn_by_their_probabilities(self):
        body = {"prompt": [prompt(2)] * 16, "max_tokens": 1, "n": 128, "logprobs": 3, "top_k": 3, "temperature": 0.5}
        [answer] = self.answers(seeded("llama"), [body])
        scores = [choice["logprobs"]["token_logprobs"][0] for choice in answer["choices"]]
        weights = {score: math.exp(score / 0.5) for score in scores}
        self.assertEqual(len(weights), 3)
        for score, weight in weights.items():
            self.assertAlmostEqual(scores.count(score) / len(scores), weight / sum(weights.values()), delta=0.04)

    def test_a_schema_holds(self):
        schema = {"type": "object", "properties": {"ok": {"type": "boolean"}}, "required": ["ok"]}
        form = {"type": "json_schema", "json_schema": {"name": "a", "schema": schema | {"additionalProperties": False}}}
        [answer] = self.answers(seeded("llama"), [{"prompt": "a", "max_tokens": 200, "n": 4, "response_format": form}])
        for choice in answer["choices"]:
            self.assertIsInstance(json.loads(choice["text"])["ok"], bool)

    def test_a_model_in_parts_gives_the_same_answers(self):
        (keys, tensors), parts = seeded("llama"), {}
        for i in range(2):
            split = {"split.no": struct.pack("<IH", 2, i), "split.count": struct.pack("<IH", 2, 2)}
            split["split.tensors.count"] = struct.pack("<Ii", 5, len(tensors))
            parts[f"m-0000{i + 1}-of-00002.gguf"] = gguf(split if i else keys | split, dict([*tensors.items()][i::2]))
        [whole], [joined] = (self.answers(model, [scoring(prompt(9))]) for model in ((keys, tensors), parts))
        self.assertEqual(numbers(joined), numbers(whole))
        digests = "".join(hashlib.sha256(part).hexdigest() + "\n" for part in parts.values())
        self.assertEqual(joined["model"], "llama@sha256:" + hashlib.sha256(digests.encode()).hexdigest())
        parts.popitem()
        self.assertIn("the 2 parts of a model among the inputs, but found 1", run(parts, [scoring([1])])[0].stderr)

    def test_what_cannot_work_is_refused(self):
        model = gguf(*seeded("llama"))
        self.assertIn("corrupted or incomplete", run({"model.gguf": model[:-100]}, [scoring([1])])[0].stderr)
        self.assertIn("raise limits.tensors", run({"model.gguf": model}, [scoring([1])], "1MiB")[0].stderr)


if __name__ == "__main__":
    unittest.main()
