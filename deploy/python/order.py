"""Carries python.wasm's profile from one build to the next, by the names of its functions.

    order.py save PROFILED.wasm             writes the module's profile to order.json.gz
    order.py apply NAMED.wasm OUT.wasm      replaces the module's custom sections with that profile

Training needs Sheaf's sandbox, which a build without a checkout does not have. See docs/build/python.md.
"""

import gzip
import json
import sys
from collections import Counter
from collections.abc import Iterator
from io import BytesIO
from pathlib import Path

ORDER = Path(__file__).with_name("order.json.gz")
PROFILE, COLD = b"\x0dsheaf.profile", 255  # as in internal/wasm/profile.go
NAMES = b"\x04name"
CUSTOM, FUNCTIONS = 0, 3  # sections
FUNCTION_NAMES = 1  # a part of NAMES


def read_number(stream: BytesIO) -> int:
    [byte] = stream.read(1)
    return byte if byte < 128 else byte - 128 + 128 * read_number(stream)


def number(n: int) -> bytes:
    return bytes([n]) if n < 128 else bytes([128 + n % 128]) + number(n // 128)


def entries(stream: BytesIO) -> Iterator[tuple[int, bytes]]:
    """Yields the number and the content of each section, or of each name."""
    while stream.tell() < stream.getbuffer().nbytes:
        yield read_number(stream), stream.read(read_number(stream))


def custom(sections: list[tuple[int, bytes]], name: bytes) -> bytes:
    [content] = (content for kind, content in sections if kind == CUSTOM and content.startswith(name))
    return content.removeprefix(name)


def function_names(sections: list[tuple[int, bytes]]) -> Iterator[str]:
    """Yields a unique name for each function that the module defines."""
    stream = BytesIO(dict(entries(BytesIO(custom(sections, NAMES))))[FUNCTION_NAMES])
    imported = read_number(stream) - read_number(BytesIO(dict(sections)[FUNCTIONS]))
    seen = Counter[bytes]()
    for _, name in [*entries(stream)][imported:]:
        seen[name] += 1
        yield f"{name.decode()} {seen[name]}"


def main() -> None:
    module = BytesIO(Path(sys.argv[2]).read_bytes())
    header, sections = module.read(8), [*entries(module)]
    names = function_names(sections)
    if sys.argv[1] == "save":
        runs = {name: run for name, run in zip(names, custom(sections, PROFILE), strict=True) if run != COLD}
        ORDER.write_bytes(gzip.compress(json.dumps(runs, indent=0, sort_keys=True).encode(), mtime=0))
        return
    runs = json.loads(gzip.decompress(ORDER.read_bytes()))
    kept = [section for section in sections if section[0] != CUSTOM]
    kept.append((CUSTOM, PROFILE + bytes(runs.get(name, COLD) for name in names)))
    Path(sys.argv[3]).write_bytes(header + b"".join(number(kind) + number(len(data)) + data for kind, data in kept))


if __name__ == "__main__":
    main()
