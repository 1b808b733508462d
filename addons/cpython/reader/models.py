"""Finds the pretrained models that a script loads from the Hugging Face Hub."""

from __future__ import annotations

import ast
from collections.abc import Iterator

from .source import Source, keywords, last_name, text

# For each loader: the keyword and the position of the model's name, and the owner that a name without one has.
LOADERS = {
    "from_pretrained": ("pretrained_model_name_or_path", 0, ""),
    "hf_hub_download": ("repo_id", 0, ""),
    "snapshot_download": ("repo_id", 0, ""),
    "SentenceTransformer": ("model_name_or_path", 0, "sentence-transformers/"),
    "CrossEncoder": ("model_name_or_path", 0, "cross-encoder/"),
    "transformers.pipeline": ("model", 1, ""),
    "timm.create_model": ("model_name", 0, "timm/"),
}


def loaded(source: Source) -> Iterator[str]:
    """Yields the full name of each model, or "" if it is known only at run time."""
    for call in source.calls:
        loader = LOADERS.get(last_name(call)) or LOADERS.get(source.full_name(call.func))
        if not loader:
            continue
        keyword, position, owner = loader
        named = keywords(call)
        if owner == "timm/" and not getattr(named.get("pretrained"), "value", False):
            continue
        value = named.get(keyword, call.args[position] if position < len(call.args) else None)
        if isinstance(value, ast.Name):
            assigned = [node for node in source.all(ast.Assign) if last_name(node.targets[0]) == value.id]
            value = assigned[0].value if len(assigned) == 1 else None
        name = text(value).rpartition(":")[2]  # timm writes hf_hub:NAME
        if owner == "timm/" and "." not in name and "/" not in name:
            name = ""  # timm adds a tag that depends on the model
        yield name if "/" in name or not name else owner + name
