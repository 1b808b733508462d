"""Simulates a few trajectories of a water box, each at its own pace. Start it again to continue after an interruption."""

import os
from pathlib import Path
from typing import Any

import sheaf

TRAJECTORIES, STEPS = 2, 3


def advance(result: sheaf.Result) -> list[dict[str, Any]]:
    seed, step = result["seed"], result["step"]
    print(f"trajectory {seed}, step {step}:", result.error or f"{result['energy']} kJ/mol")
    if not result.ok or step == STEPS:
        return []
    return [{"seed": seed, "step": step + 1, "start": result.directory / "out/md.cpt"}]


cluster = sheaf.connect() if "SHEAF_SERVER" in os.environ else sheaf.local()
first = [{"seed": seed, "step": 1, "start": None} for seed in range(1, TRAJECTORIES + 1)]
cluster.stream(Path(__file__).with_name("job.yaml"), first, advance, directory="water-stream")
