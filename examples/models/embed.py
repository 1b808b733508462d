"""Embeds each line of texts.txt."""

from pathlib import Path

import numpy as np
from sentence_transformers import SentenceTransformer

model = SentenceTransformer("all-MiniLM-L6-v2")
np.save("embeddings.npy", model.encode(Path("texts.txt").read_text().splitlines()))
