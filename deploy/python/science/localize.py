"""Hides the symbols of an extension module, as a shared library would, so that hundreds of modules can be linked together.

    localize.py OBJECT

The file is a relocatable WebAssembly object, and is changed in place. Its init function stays visible. In a .so file,
its name gets a hash appended, because several libraries have a module called _utils.
"""

import hashlib
import io
import sys
from collections.abc import Iterator
from pathlib import Path

CUSTOM_SECTION, LINKING = 0, b"\x07linking\x02"
COMDATS, SYMBOLS = 7, 8
FUNCTION, DATA, SECTION = 0, 1, 3
WEAK, LOCAL, UNDEFINED, EXPLICIT_NAME = 1, 2, 16, 64


def read_number(stream: io.BytesIO) -> int:
    [byte] = stream.read(1)
    return byte if byte < 128 else byte - 128 + 128 * read_number(stream)


def number(value: int) -> bytes:
    return bytes([value]) if value < 128 else bytes([value % 128 + 128]) + number(value // 128)


def sized(content: bytes) -> bytes:
    return number(len(content)) + content


def sections(data: bytes) -> Iterator[tuple[int, bytes]]:
    stream = io.BytesIO(data)
    while kind := stream.read(1):
        yield kind[0], stream.read(read_number(stream))


def hide_symbol(stream: io.BytesIO, suffix: bytes) -> bytes:
    """Reads an entry of the symbol table, and returns its replacement."""
    kind, flags = read_number(stream), read_number(stream)
    defined = not flags & UNDEFINED
    rest = b"" if kind == DATA else number(read_number(stream))
    if kind == DATA or (kind != SECTION and (defined or flags & EXPLICIT_NAME)):
        name = stream.read(read_number(stream))
        if name.startswith(b"PyInit_"):
            name += suffix
        elif defined and kind in (FUNCTION, DATA):
            flags = flags & ~WEAK | LOCAL
        rest += sized(name)
    if kind == DATA and defined:
        rest += b"".join(number(read_number(stream)) for _ in ("segment", "offset", "size"))
    return number(kind) + number(flags) + rest


def hide_symbols(linking: bytes, suffix: bytes) -> bytes:
    result = LINKING
    for kind, content in sections(linking.removeprefix(LINKING)):
        if kind == SYMBOLS:
            stream = io.BytesIO(content)
            count = read_number(stream)
            content = number(count) + b"".join(hide_symbol(stream, suffix) for _ in range(count))
        if kind != COMDATS:  # unrelated C++ classes may have the same name
            result += number(kind) + sized(content)
    return result


def main() -> None:
    path = Path(sys.argv[1])
    data = path.read_bytes()
    suffix = b"_" + hashlib.sha256(data).hexdigest()[:16].encode() if path.suffix == ".so" else b""
    result = data[:8]
    for kind, content in sections(data[8:]):
        if kind == CUSTOM_SECTION and content.startswith(LINKING):
            content = hide_symbols(content, suffix)
        result += number(kind) + sized(content)
    path.write_bytes(result)


if __name__ == "__main__":
    main()
