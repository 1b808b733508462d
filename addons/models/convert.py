"""Runs llama.cpp's converter in a task. A task's output is limited, so it keeps only one piece of the GGUF file."""

import json
import logging
import runpy
import sys
import tarfile
import tempfile
from pathlib import Path
from typing import Any

name, commit = sys.argv[1:3]
start, end = map(int, sys.argv[3:5])
HEADER, PIECE, UPSTREAM = Path("/tmp/header"), Path("piece"), Path("/tmp/upstream")


def unpack(member: tarfile.TarInfo, _: str) -> tarfile.TarInfo | None:
    path = member.name.partition("/vendor/llama.cpp/")[2]
    return member.replace(name=path) if member.isfile() and path.endswith(".py") else None


def write_piece(writer: Any, **_: object) -> None:
    """Replaces write_tensors_to_file. Tensors are lazy, so those outside the piece cost nothing."""
    writer.write_ti_data_to_file()
    writer.write_padding(writer.fout[0], writer.fout[0].tell())
    writer.flush()
    offset = HEADER.stat().st_size
    with PIECE.open("wb") as piece:
        piece.write(HEADER.read_bytes()[start:end])
        for info in writer.tensors[0].values():
            size = writer.ggml_pad(info.nbytes, writer.data_alignment)
            first, last = max(start - offset, 0), min(end - offset, size)
            if first < last:
                with tempfile.TemporaryFile() as whole:
                    info.tensor.tofile(whole)
                    whole.truncate(size)
                    whole.seek(first)
                    piece.write(whole.read(last - first))
            info.tensor = None
            offset += size


with tarfile.open("upstream.tar.gz") as archive:
    archive.extractall(UPSTREAM, filter=unpack)
sys.path.insert(0, str(UPSTREAM))
sys.tracebacklimit = 0
logging.basicConfig(level=logging.ERROR)
upstream = runpy.run_path(str(UPSTREAM / "convert_hf_to_gguf.py"))
upstream["gguf"].GGUFWriter.write_tensors_to_file = write_piece

Path("/tmp/source").write_text(json.dumps({"general.name": name, "general.version": commit}))
sys.argv[1:] = f"model --outtype q8_0 --outfile {HEADER} --metadata /tmp/source --sentence-transformers-dense-modules".split()
if end == 0:
    sys.argv.append("--vocab-only")
PIECE.touch()
upstream["main"]()
