"""The stream that `sheaf-lab bench stream` times. Each step of a trajectory continues from the previous step's file."""

import sys
from pathlib import Path
from typing import Any

import sheaf

folder, server = Path(sys.argv[1]), sys.argv[2]
trajectories, steps, jobs = map(int, sys.argv[3:])
ended: list[int] = []


def advance(result: sheaf.Result) -> list[dict[str, Any]]:
    result.result()  # raises if the task failed
    if result["step"] == steps:
        ended.append(result["trajectory"])
        return []
    return [{**result.parameters, "step": result["step"] + 1, "start": result.directory / "out/state"}]


cluster = sheaf.connect(server, account=folder / "publisher.key", sample="off")  # the hosts run no program
first = [{"trajectory": n, "step": 1, "start": None} for n in range(trajectories)]
cluster.stream(folder / "job.yaml", first, advance, directory=folder / "stream", in_flight=trajectories, jobs=jobs)
if sorted(ended) != list(range(trajectories)):
    sys.exit("some trajectories were lost or repeated")
