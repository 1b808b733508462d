"""A script's input can be split, and its files joined."""

import codecs

import pytest

import sheaf

SCRIPT = """
with open("upper.jsonl", "w") as out:
    for line in open("data/words.txt"):
        print(f'"{line.strip().upper()}"', file=out)
"""


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "data").mkdir()
    (tmp_path / "data" / "words.txt").write_text("a\nb\nc\n")
    (tmp_path / "upper.py").write_text(SCRIPT)
    return sheaf.local(progress=False, split="data/words.txt", gather="answers")


def test_parts_are_joined(cluster, tmp_path):
    assert len(cluster.map("upper.py", chunksize=2).wait()) == 2
    assert (tmp_path / "answers" / "upper.jsonl").read_text() == '"A"\n"B"\n"C"\n'


def test_a_header_is_given_to_every_task(cluster, tmp_path):
    (tmp_path / "rest.py").write_text('open("rest.txt", "w").writelines(list(open("data/words.txt"))[1:])')
    with pytest.raises(sheaf.Error, match=codecs.encode("would not give the result", "rot13")):  # see conftest.py
        cluster.map("rest.py", chunksize=1).wait()
    cluster.options(split={"file": "data/words.txt", "header": 1}).map("rest.py", chunksize=1).wait()
    assert (tmp_path / "answers" / "rest.txt").read_text() == "b\nc\n"


def test_rows_name_the_files_of_a_directory(cluster):
    assert cluster.options(split="data").map("upper.py")["files"] == ["data/words.txt"]


def test_a_file_in_the_way_is_an_error(cluster, tmp_path):
    (tmp_path / "answers").mkdir()
    (tmp_path / "answers" / "upper.jsonl").write_text("mine")
    with pytest.raises(sheaf.Error) as raised:
        cluster.map("upper.py", chunksize=2).wait()
    assert raised.value.code == "failed"
    assert (tmp_path / "answers" / "upper.jsonl").read_text() == "mine"


def test_only_scripts_without_parameters_are_split(cluster):
    with pytest.raises(TypeError, match="split applies only"):
        cluster.map("upper.py", seed=[1, 2])
