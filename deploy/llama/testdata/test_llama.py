"""Tests of llama.wasm. check.sh converts the models, and runs this file in the directory that has them."""

import array
import base64
import json
import math
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

TEXTS = Path("texts.txt").read_text().splitlines()


def sheaf(folder, model, lines, *flags):
    Path(folder, "requests.jsonl").write_text("".join(line + "\n" for line in lines))
    command = [os.environ["SHEAF"], "job", "run", "requests.jsonl", "--model", os.path.abspath(f"{model}/model.gguf")]
    command += ["--runtime", os.environ["LLAMA"], "--gather", ".", *flags]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)


def run(model, lines, chunksize=100_000):
    """Returns the answers to some requests."""
    with tempfile.TemporaryDirectory() as folder:
        done = sheaf(folder, model, lines, f"--chunksize={chunksize}")
        assert done.returncode in (0, 5), done.stdout + done.stderr
        answers = [json.loads(line) for line in Path(folder, "answers.jsonl").read_bytes().splitlines()]
        assert (done.returncode == 5) == any(answer["error"] for answer in answers), done.stdout + done.stderr
        return answers


def request(id, url, **body):
    return json.dumps({"custom_id": str(id), "method": "POST", "url": "/v1/" + url, "body": {"model": "m", **body}})


def chat(id, text, **body):
    return request(id, "chat/completions", messages=[{"role": "user", "content": text}], **body)


def shaped(schema):
    return {"type": "json_schema", "json_schema": {"name": "answer", "schema": schema}}


def choices(answer):
    return answer["response"]["body"]["choices"]


def score(model):
    """Returns the number of tokens and the log-probability of each text."""
    lines = [
        request(i, "completions", prompt=text, echo=True, logprobs=0, max_tokens=0) for i, text in enumerate(TEXTS)
    ]
    scores = [choices(answer)[0]["logprobs"]["token_logprobs"] for answer in run(model, lines)]
    return [(len(each), sum(each[1:])) for each in scores]


class Answers(unittest.TestCase):
    def assert_near(self, name, scores, reference):
        self.assertEqual([length for length, _ in scores], [length for length, _ in reference])
        scored = sum(length - 1 for length, _ in scores)
        ratio = math.exp(sum(theirs[1] - ours[1] for ours, theirs in zip(scores, reference)) / scored)
        print(f"{name}: the perplexity is {ratio:.4f} times the reference's, on {scored} tokens")
        self.assertAlmostEqual(ratio, 1, delta=0.005)

    def test_perplexity_is_that_of_transformers(self):
        for model in ("smol", "gpt2"):
            self.assert_near(model, score(model), json.loads(Path(model, "reference.json").read_text()))

    def test_superblocks_are_nearly_exact(self):
        self.assert_near("Q4_K_M", score("q4"), score("q4-exact"))

    def test_embeddings_are_those_of_sentence_transformers(self):
        lines = [
            request(1, "embeddings", input=TEXTS),
            request(2, "embeddings", input=TEXTS[3], encoding_format="base64"),
        ]
        many, one, refused = run("minilm", [*lines, chat(3, "Hello")])
        got = [item["embedding"] for item in many["response"]["body"]["data"]]
        for ours, theirs in zip(got, json.loads(Path("minilm/reference.json").read_text()), strict=True):
            self.assertGreater(sum(a * b for a, b in zip(ours, theirs, strict=True)), 0.999)
        self.assertEqual(
            base64.b64decode(one["response"]["body"]["data"][0]["embedding"]), array.array("f", got[3]).tobytes()
        )
        self.assertIn("only embeddings", refused["error"]["message"])

    def test_unusable_models_are_refused(self):
        whole = Path("minilm/model.gguf").read_bytes()
        for content, flags, reason in [
            (whole.replace(b"bert", b"zork", 1), [], "unknown model architecture: 'zork'"),
            (whole[: len(whole) // 2], [], "corrupted or incomplete"),
            (b"version https://git-lfs.github.com/spec/v1", [], "GGUF"),
            (whole, ["--memory=16MiB"], "memory"),
        ]:
            with self.subTest(reason), tempfile.TemporaryDirectory() as folder:
                Path(folder, "model.gguf").write_bytes(content)
                done = sheaf(folder, folder, [request(1, "embeddings", input="a")], *flags)
                self.assertIn(reason, done.stderr)
                self.assertEqual((done.returncode > 0, done.stdout), (True, ""))

    def test_chat(self):
        capital, count = "What is the capital of France?", "Count from 1 to 10, with commas."
        schema = {"type": "object", "properties": {"city": {"enum": ["Paris", "Rome"]}}, "required": ["city"]}
        greedy, city, stopped, sampled, again, echoed, digits = run(
            "smol",
            [
                chat(1, capital, temperature=0, logprobs=True, top_logprobs=3),
                chat(2, capital, temperature=0, response_format=shaped(schema), max_tokens=40),
                request(3, "completions", prompt="1, 2, 3, 4,", temperature=0, stop=[", 7"]),
                chat(4, count, seed=7, n=2, max_tokens=12, temperature=1.5),
                chat(5, count, seed=7, max_tokens=12, temperature=1.5),
                request(6, "completions", prompt="a<|im_end|>b", echo=True, max_tokens=0),
                chat(7, "Pick a number.", response_format=shaped({"type": "string", "pattern": "^[0-9]{3}$"})),
            ],
        )
        choice = choices(greedy)[0]
        self.assertIn("Paris", choice["message"]["content"])
        self.assertEqual(choice["finish_reason"], "stop")
        for token in choice["logprobs"]["content"]:
            self.assertEqual([len(token["top_logprobs"]), token["top_logprobs"][0]["token"]], [3, token["token"]])
        self.assertEqual(json.loads(choices(city)[0]["message"]["content"]), {"city": "Paris"})
        self.assertEqual(choices(stopped)[0]["text"], " 5, 6")
        self.assertNotEqual(choices(sampled)[0]["message"], choices(sampled)[1]["message"])
        self.assertEqual(choices(sampled)[0], choices(again)[0])
        self.assertEqual(choices(echoed)[0]["text"], "a<|im_end|>b")
        self.assertRegex(json.loads(choices(digits)[0]["message"]["content"]), "^[0-9]{3}$")

    def test_an_answer_does_not_depend_on_the_others(self):
        never_end = {"2": -100}  # so that the cache fills up, and some sequences start again
        lines = [chat(i, f"Tell story {i}.", max_tokens=150, logprobs=True, logit_bias=never_end) for i in range(35)]
        together = run("smol", lines)
        self.assertEqual(run("smol", [lines[33], lines[0]], chunksize=1), [together[33], together[0]])

    def test_the_same_holds_for_other_weights(self):
        lines = [
            request(i, "completions", prompt=text[:80], logprobs=2, max_tokens=4) for i, text in enumerate(TEXTS[:7])
        ]
        for model in ("q4", "gpt2"):
            self.assertEqual(run(model, lines[-1:]), run(model, lines)[-1:])

    def test_bad_requests_are_announced(self):
        with tempfile.TemporaryDirectory() as folder:
            done = sheaf(folder, "smol", [chat(1, "Hi", max_tokens=1), chat(2, "Hi", colour=1)], "--chunksize=2")
        self.assertRegex(done.stdout + done.stderr, r"1 of the first 2 requests will get an error.*request 2: colour is not")

    def test_bad_requests_do_not_affect_good_ones(self):
        bad = {
            "not valid JSON": '{"custom_id": "cut',
            "nested too deeply": "[" * 100_000,
            "tools is not supported": chat("a", "Hello", tools=[]),
            "context has room for": chat("b", "word " * 10_000),
            "temperature must be a number": chat("c", "Hello", temperature="hot"),
            "does not know": request("d", "completions", prompt=[10**9]),
            "use an embedding model": request("e", "embeddings", input="Hello"),
            "url must be": request("f", "images/generations"),
            "cannot be enforced": chat("s", "Hello", response_format=shaped({"type": "number", "minimum": 100})),
            '"pattern"': chat("t", "Hello", response_format=shaped({"type": "string", "pattern": "[0-9]"})),
            "no answer can": chat(
                "u", "Hello", response_format=shaped({"type": "integer", "minimum": 5, "maximum": 1})
            ),
            "bytes, but": chat("v", " " * 300_000),
            "JSON in UTF-8": chat("w", "Hello", temperature=math.nan),
            "only text": chat("g", [{"type": "image_url"}]),
        }
        from_azure = chat("h", "Hello", max_tokens=1).replace("/v1/", "/")
        *errors, good = run("smol", [*bad.values(), from_azure])
        for want, answer in zip(bad, errors, strict=True):
            self.assertIn(want, answer["error"]["message"])
        self.assertEqual([answer["custom_id"] for answer in errors], [None, None, *"abcdefstuvwg"])
        self.assertEqual([good["error"], choices(good)[0]["finish_reason"]], [None, "length"])


if __name__ == "__main__":
    unittest.main()
