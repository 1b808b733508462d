"""Tests of llama.wasm with a tiny model whose weights are all zero, so that logit_bias decides what it writes.

SHEAF names the program. LLAMA may name another module than the one in it.
"""

import hashlib
import json
import os
import struct
import subprocess
import tempfile
import unittest
from pathlib import Path

TOKENS = ["<unk>", "<s>", "</s>"] + [f"<0x{byte:02X}>" for byte in range(256)]


def tiny_model(**texts):
    def text(s):
        return struct.pack("<Q", len(s.encode())) + s.encode()

    sizes = {"context_length": 512, "embedding_length": 64, "block_count": 1, "feed_forward_length": 64}
    keys = {"llama." + key: struct.pack("<II", 4, n) for key, n in {**sizes, "attention.head_count": 1}.items()}
    keys["llama.attention.layer_norm_rms_epsilon"] = struct.pack("<If", 6, 1e-5)
    for key, value in {"general.architecture": "llama", "tokenizer.ggml.model": "llama", **texts}.items():
        keys[key] = struct.pack("<I", 8) + text(value)
    keys["tokenizer.ggml.tokens"] = struct.pack("<IIQ", 9, 8, len(TOKENS) + 1) + b"".join(map(text, [*TOKENS, "▁"]))
    keys["tokenizer.ggml.token_type"] = struct.pack("<IIQ260i", 9, 5, 260, 2, 3, 3, *[6] * 256, 1)
    shapes = {"token_embd": [64, 260], "output_norm": [64], "blk.0.attn_norm": [64], "blk.0.ffn_norm": [64]}
    for name in ("attn_q", "attn_k", "attn_v", "attn_output", "ffn_gate", "ffn_up", "ffn_down"):
        shapes["blk.0." + name] = [64, 64]
    head = b"GGUF" + struct.pack("<IQQ", 3, len(shapes), len(keys))
    head += b"".join(text(key) + value for key, value in keys.items())
    offset = 0
    for name, shape in shapes.items():
        head += text(name + ".weight") + struct.pack(f"<I{len(shape)}QIQ", len(shape), *shape, 0, offset)
        offset += 4 * 64 * [*shape, 1][1]
    return head + bytes(-len(head) % 32 + offset)


def run(bodies, model=None, chunksize=100_000):
    """Returns the finished command and the answers."""
    with tempfile.TemporaryDirectory() as folder:
        urls = ["/v1/chat/completions" if "messages" in body else "/v1/completions" for body in bodies]
        lines = [json.dumps({"custom_id": str(i), "url": urls[i], "body": body}) for i, body in enumerate(bodies)]
        Path(folder, "requests.jsonl").write_text("\n".join(lines))
        Path(folder, "tiny.gguf").write_bytes(model or tiny_model())
        command = [os.environ["SHEAF"], "job", "run", "requests.jsonl", "--model=tiny.gguf", "--gather=."]
        command += ["--runtime", os.environ.get("LLAMA", ""), f"--chunksize={chunksize}"]
        done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
        answers = Path(folder, "answers.jsonl")
        return done, [json.loads(line) for line in answers.read_bytes().splitlines()] if answers.exists() else []


def shaped(schema, likes='"}]', **more):
    """Returns a request whose answer prefers the earlier of some characters, and ends as soon as it may."""
    bias = {"2": 100} | {str(3 + ord(c)): -50 for c in " \t\n"}
    bias |= {str(3 + ord(c)): 90 - i for i, c in enumerate(likes)}
    form = {"type": "json_schema", "json_schema": {"name": "answer", "schema": schema}}
    return {"prompt": "a", "temperature": 0, "max_tokens": 60, "logit_bias": bias, "response_format": form, **more}


def having(**properties):
    return {"type": "object", "properties": properties, "required": list(properties)}


GOOD = {"prompt": "a", "max_tokens": 1}
WORD = {"type": "string", "pattern": "^[a-z]+$"}
BASE = having(id={"type": "boolean"})
FITTING = [
    shaped({**WORD, "maxLength": 4}),
    shaped({"allOf": [BASE, having(n={"type": "integer", "minimum": 2**53 + 1, "maximum": 2**53 + 1})]}),
    shaped({"$defs": {"Base": BASE}, **having(a={"anyOf": [{"$ref": "#/$defs/Base"}, {"type": "null"}]})}),
    shaped({"type": "array", "prefixItems": [{"const": "é"}, {"type": ["null", "string"]}], "minItems": 2}),
    shaped({"type": "string", "pattern": "^(é){2}$", "maxLength": 2}),
    shaped(having(a={"format": "date-time"}, b={"format": "uuid"}), '"}Z1', max_tokens=100),
    shaped({"type": "object"}, "}", max_tokens=2),
]
FAILING = [
    ('"minLength"', shaped({**WORD, "minLength": 8})),
    ('"maxLength"', shaped({"type": "string", "pattern": "^a{5}$", "maxLength": 4})),
    ('"allOf" cannot', shaped({"allOf": [{"type": "string"}, {"maxLength": 3}]})),
    ("beside", shaped({"allOf": [BASE], **having(ok={"type": "boolean"})})),
    ('"type"', shaped({"type": "string", "enum": [1]})),
    ('"oneOf"', shaped({"oneOf": [{"type": "integer"}, {"type": "number"}]})),
    ('"exclusiveMinimum"', shaped({"type": "integer", "minimum": 1, "exclusiveMinimum": 5}, "1")),
    ('"minItems"', shaped({"type": "array", "prefixItems": [BASE], "minItems": 2})),
    ('"maxLength"', shaped({"$defs": {"W": {"const": "abc"}}, "$ref": "#/$defs/W", "maxLength": 2})),
    ('"format"', shaped({"type": "string", "format": "date", "pattern": "^2023-02-29$"})),
    ("not valid JSON", shaped({"type": "string", "pattern": "^.$"})),
    ("not valid JSON", shaped(BASE, stop=":")),
    ("cut off after 3 tokens", shaped(BASE, max_tokens=3)),
    ("cut off", shaped({"type": "integer"}, "1", max_tokens=1)),
    ("cut off", shaped(None, max_tokens=1, response_format={"type": "json_object"})),
]


class Tiny(unittest.TestCase):
    def test_an_answer_fits_its_schema_or_is_an_error(self):
        bodies = FITTING + [body for _, body in FAILING]
        done, answers = run(bodies)
        self.assertEqual([answer["error"] for answer in answers[: len(FITTING)]], [None] * len(FITTING))
        for (want, _), answer in zip(FAILING, answers[len(FITTING) :], strict=True):
            with self.subTest(answer["custom_id"]):
                self.assertIn(want, (answer["error"] or {"message": str(answer)})["message"])
        self.assertEqual(answers[-1]["error"]["failed_generation"], "{")
        self.assertEqual(done.returncode, 5)
        self.assertIn(f"{len(FAILING)} requests failed", done.stderr)
        self.assertEqual(run(bodies, chunksize=5)[1], answers)

    def test_an_answer_names_its_model(self):
        for name, padding in (("Tiny", 0), ("", 55), ("", 56), ("", 1 << 20)):
            model = tiny_model(**{"general.name": name})
            model += bytes(-len(model) % (1 << 20) + padding)  # the hash works in blocks and chunks
            _, [answer] = run([{**GOOD, "model": "gpt-4o-mini"}], model)
            want = f"{name or 'llama'}@sha256:{hashlib.sha256(model).hexdigest()}"
            self.assertEqual(answer["response"]["body"]["model"], want)

    def test_a_file_without_a_good_request_is_refused(self):
        bad = [{"prompt": "a", "temperature": "hot" * 1000}] * 100  # more than is checked otherwise
        done, answers = run(bad)
        self.assertIn("every request would fail, such as request 1: temperature", done.stderr)
        self.assertEqual(answers, [])
        done, answers = run([*bad, GOOD])
        self.assertEqual((done.returncode, answers[-1]["error"]), (5, None))

    def test_offsets_point_into_the_text(self):
        body = {"prompt": "ab <s>c", "echo": True, "logprobs": 0, "max_tokens": 2, "logit_bias": {"123": 100}}
        [choice] = run([body])[1][0]["response"]["body"]["choices"]
        self.assertEqual(choice["text"], "ab <s>cxx")
        self.assertEqual(choice["logprobs"]["tokens"], ["<s>", " ", "a", "b", " ", "<s>", " ", "c", "x", "x"])
        self.assertEqual(choice["logprobs"]["text_offset"], [0, 0, 0, 1, 2, 3, 6, 6, 7, 8])

    def test_a_template_must_show_the_question(self):
        chat = {"messages": [{"role": "user", "content": "Hi"}], "max_tokens": 1}
        same = {**GOOD, "prompt": "<|im_start|>user\nHi<|im_end|>\n<|im_start|>assistant\n"}
        _, answers = run([chat, same], tiny_model(**{"tokenizer.chat_template": "chatml"}))
        ours, theirs = (answer["response"]["body"]["usage"]["prompt_tokens"] for answer in answers)
        self.assertEqual(ours, theirs - 1)  # a completion starts with <s>
        done, _ = run([chat], tiny_model(**{"tokenizer.chat_template": "llama3"}))
        self.assertIn("leaves out what the user says", done.stderr)


if __name__ == "__main__":
    unittest.main()
