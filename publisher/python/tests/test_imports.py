"""The package's modules do not import each other in a cycle."""

import ast
import graphlib
from pathlib import Path

import sheaf


def imports(path):
    """Yields the siblings that a module imports, even inside functions, for type checking, or with import_module."""
    for node in ast.walk(ast.parse(path.read_bytes())):
        if isinstance(node, ast.ImportFrom) and node.level:
            yield from [node.module] if node.module else (alias.name for alias in node.names)
        elif isinstance(node, ast.Call) and ast.unparse(node.func) == "import_module":
            name = node.args[0]
            if isinstance(name, ast.Constant) and name.value.startswith("."):
                yield name.value[1:]


def test_imports_are_acyclic():
    graph = {path.stem: set(imports(path)) for path in Path(sheaf.__file__).parent.glob("*.py")}
    assert {"_values", "_call", "_packed"} <= graph["_task"]  # one of each form
    graph["_values"] |= {"_pandas", "_scipy", "_torch"}  # imported under computed names
    graphlib.TopologicalSorter(graph).prepare()  # raises an error that names the cycle
