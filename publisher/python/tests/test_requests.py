"""Requests to a model that fail are errors."""

import base64

import pytest

import sheaf

# It stands in for llama.wasm, and prints that it has answered one request and refused one.
RUNTIME = """
AGFzbQEAAAABEANgBH9/f38Bf2ABfwBgAAACRgIWd2FzaV9zbmFwc2hvdF9wcmV2aWV3MQhmZF93cml0ZQAAFndhc2lfc25hcHNob3RfcHJldm
lldzEJcHJvY19leGl0AAEDAgECBQMBAAEHEwIGX3N0YXJ0AAIGbWVtb3J5AgAKEwERAEEBQQBBAUEAEAAaQQAQAQsLLAEAQQALJggAAAAeAAAA
eyJhbnN3ZXJlZCI6IDEsICJyZWZ1c2VkIjogMX0K
"""


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "half.wasm").write_bytes(base64.b64decode(RUNTIME))
    (tmp_path / "tiny.gguf").write_text("weights")
    (tmp_path / "requests.jsonl").write_text('{"custom_id": "a"}\n{"custom_id": "b"}\n')
    return sheaf.local(progress=False, models=str(tmp_path / "tiny.gguf"), runtime="half.wasm")


def test_results_raise(cluster):
    with pytest.raises(sheaf.TaskError, match="1 of its requests got an error"):
        cluster.map("requests.jsonl", chunksize=2).results()


def test_waiting_for_the_answers_raises(cluster):
    with pytest.raises(sheaf.Error) as raised:
        cluster.options(gather="answers").map("requests.jsonl", chunksize=2).wait()
    assert raised.value.code == "tasks_failed"
