"""Runs in the sandbox, and prints /in/sources.zip compressed, with bytecode beside each source.

Bytecode makes imports ten times faster. Sources stay for tracebacks and for `inspect`.
"""

import contextlib
import marshal
import sys
import warnings
import zipfile
from importlib.util import MAGIC_NUMBER, source_hash
from io import BytesIO

UNCHECKED_HASH = (1).to_bytes(4, "little")  # PEP 552: valid whatever the time of the source


def bytecode(name: str, source: bytes) -> bytes:
    code = compile(source, "/in/packages.zip/" + name, "exec")
    return MAGIC_NUMBER + UNCHECKED_HASH + source_hash(source) + marshal.dumps(code)


def main() -> None:
    warnings.simplefilter("ignore")
    out = BytesIO()
    with zipfile.ZipFile("/in/sources.zip") as sources, zipfile.ZipFile(out, "w") as archive:
        for name in sources.namelist():
            content = sources.read(name)
            archive.writestr(zipfile.ZipInfo(name), content, zipfile.ZIP_DEFLATED)
            if name.endswith(".py") and "/tests/" not in name:
                # A package may hold files for other versions of Python. Whoever imports one hears of it then.
                with contextlib.suppress(SyntaxError, ValueError, RecursionError):
                    archive.writestr(zipfile.ZipInfo(name + "c"), bytecode(name, content), zipfile.ZIP_DEFLATED)
    sys.stdout.buffer.write(out.getvalue())


main()
