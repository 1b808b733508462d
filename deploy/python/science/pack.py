"""Packs ./site for the linker. combine.sh calls it, with a Python of the runtime's version.

It writes site.bin, the compressed files; table.c, which lists them and the extension modules; and objects, the paths of
those modules' object files.
"""

import marshal
import re
import struct
import zlib
from collections.abc import Iterator
from importlib.util import MAGIC_NUMBER
from pathlib import Path

SITE = Path("site")
DIRECTORY, FILE = 3, 4  # WASI's file types

# Tests, sources, and what only a window or a font editor needs.
LEFT_OUT = re.compile(
    r""".*/(tests | conftest\.py | meson\.build | RECORD | _build_utils | _precompute | src | web_backend | sphinxext)
    | .*\.(so | a | c | h | cpp | pyi | pyx | pxd | pxi | tp | in | dep)
    | site/(joblib/test | [^/]*\.data | matplotlib/mpl-data/images | fontTools/(feaLib/[bp].* | ufoLib | voltLib))""",
    re.VERBOSE,
)


def packed_name(path: Path) -> Path:
    return path.with_suffix(".pyc") if path.suffix == ".py" else path


def walk(path: Path) -> Iterator[tuple[str, int, bytes]]:
    """Yields the name, the type and the content of everything at or below path."""
    name = str(packed_name(path)).removeprefix("site")
    if path.suffix == ".py":
        code = compile(path.read_bytes(), f"/{path}", "exec", dont_inherit=True)
        yield name, FILE, MAGIC_NUMBER + bytes(12) + marshal.dumps(code)
    elif path.is_file():
        yield name, FILE, path.read_bytes()
    else:
        listing = b""
        for child in sorted(path.iterdir()):
            if not LEFT_OUT.fullmatch(str(child)):
                entry, kind = packed_name(child).name.encode(), DIRECTORY if child.is_dir() else FILE
                listing += struct.pack("<QQII", len(listing) + 24 + len(entry), 1, len(entry), kind) + entry
                yield from walk(child)
        yield name, DIRECTORY, listing


def list_files() -> Iterator[str]:
    yield "const struct site_file site_files[] = {"
    with open("site.bin", "wb") as data:
        for name, kind, content in sorted(walk(SITE)):
            offset = data.tell()
            size = data.write(zlib.compress(content))
            yield f'{{"{name}", {kind}, {len(content)}, {offset}, {size}}},'
    yield "};\nconst size_t site_file_count = sizeof site_files / sizeof *site_files;"


def list_extensions(objects: list[Path]) -> Iterator[str]:
    added = []
    for path in objects:
        name = ".".join([*path.parts[1:-1], path.name.partition(".")[0]])
        [init] = {match.decode() for match in re.findall(rb"PyInit_\w+?_[0-9a-f]{16}", path.read_bytes())}
        yield f"PyObject *{init}(void);"
        yield f'static PyObject *named_{init}(void) {{ _Py_PackageContext = "{name}"; return {init}(); }}'
        added.append(f'PyImport_AppendInittab("{name}", named_{init});')
    yield from ("void __real_add_modules(void);", "void __wrap_add_modules(void) { __real_add_modules();", *added, "}")


def main() -> None:
    objects = sorted(SITE.rglob("*.so"))
    Path("objects").write_text("\n".join(map(str, objects)))
    lines = ["#include <Python.h>", '#include "site.h"', *list_files(), *list_extensions(objects), ""]
    Path("table.c").write_text("\n".join(lines))


if __name__ == "__main__":
    main()
