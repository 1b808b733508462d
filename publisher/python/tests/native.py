"""Runs a job's tasks in a separate native interpreter, which is far cheaper than the sandbox.

The interpreter cannot import the user's modules, and forks for each task. $SHEAF_TASK_PYTHON chooses another executable.
"""

import contextlib
import csv
import io
import itertools
import json
import os
import signal
import subprocess
import sys
import types
from importlib import import_module
from pathlib import Path

PATIENCE = 120  # seconds for a task


class Finished(list):
    """The lines of a command that has ended."""

    statement = types.SimpleNamespace(state="local")

    def announce(self, always):
        pass


@contextlib.contextmanager
def command():
    """Yields a replacement for sheaf._program.Command that understands `job run`."""
    argv = [os.environ.get("SHEAF_TASK_PYTHON", sys.executable), "-I", "-B", __file__]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen(argv, env={"OPENBLAS_NUM_THREADS": "1"}, **pipes) as worker:

        def run(_job, _run, file, *_flags, **_options):
            folder, keys = Path(file).parent, json.loads(Path(file).read_text())
            if "grid" in keys["split"]:
                grid = keys["split"]["grid"]
                rows = [dict(zip(grid, values)) for values in itertools.product(*grid.values())]
            else:
                rows = csv.DictReader((folder / keys["split"]["table"]).read_text().splitlines())
            lines = []
            for index, row in enumerate(rows):
                args = [arg.format(**row, index=index) for arg in keys["args"]]
                print(json.dumps([str(folder), args]), file=worker.stdin, flush=True)
                lines.append({"index": index, **json.loads(worker.stdout.readline())})
            return Finished([*lines, {"tasks": len(lines), "state": "done"}])

        yield run


def serve():
    for module in ("dataclasses", "decimal", "fractions", "traceback", "numpy.ma", "numpy.random"):
        import_module(module)
    sys.modules.update(dask=None, scipy=None)  # tasks cannot import them either
    for line in sys.stdin:
        folder, args = json.loads(line)
        sys.path.insert(0, folder + "/own-modules")
        task = import_module("sheaf._task")
        import_module("sheaf._decoder")
        import_module("sheaf._steps")  # while the first job's directory exists
        if os.fork() == 0:
            signal.alarm(PATIENCE)
            import_module("sheaf._call").INPUTS, sys.argv[1:] = folder + "/", args
            print(json.dumps(run_task(task)), flush=True)
            os._exit(0)
        if os.wait()[1]:
            sys.exit("a task crashed")
        del sys.path[0]


def run_task(task):
    with contextlib.redirect_stdout(io.StringIO()) as out, contextlib.redirect_stderr(io.StringIO()) as err:
        try:
            list(task.run())
            ending = {"state": "final", "exit": 0}
        except SystemExit:
            ending = {"state": "failed", "exit": 1}
    return {**ending, "stdout": out.getvalue(), "stderr": err.getvalue()}


if __name__ == "__main__":
    serve()
