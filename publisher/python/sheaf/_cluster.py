"""Where jobs run: a cluster, or this machine."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Executor, Future
from typing import Any, TypeVar, overload

from ._errors import Error
from ._futures import Batches, calls_of
from ._job import Job, Program, anchored, axis, reworded
from ._program import call
from ._table import Table

T = TypeVar("T")

JOBS_AT_ONCE = 16  # of submitted calls in a cluster; further calls gather meanwhile


def connect(
    server: str | Sequence[str] | None = None,
    *,
    account: str | os.PathLike[str] | None = None,
    timeout: float = 60,
    plain_http: bool = False,
    **options: Any,
) -> Cluster:
    """Finds a cluster by the URL of any of its coordinators, or by $SHEAF_SERVER.

    `account` is the file with your key; the default is that of the `sheaf` program, and is made if necessary.
    `timeout` is how many seconds to wait for the cluster. For the rest, see `Cluster.options`.
    """
    server = server or os.environ.get("SHEAF_SERVER")
    if not server:
        raise Error('which cluster? Use sheaf.connect("https://..."), set SHEAF_SERVER, or use sheaf.local()')
    flags = [f"--server={server if isinstance(server, str) else ','.join(server)}", f"--timeout={timeout}s"]
    if account is not None:
        flags.append(f"--account={os.path.abspath(os.path.expanduser(account))}")
    if plain_http:
        flags.append("--plain-http")
    call("job", "list", *flags)  # a wrong address is told here, not at the first job
    return Cluster(flags, None, options)


def local(cores: int | None = None, **options: Any) -> Cluster:
    """This machine, with all of its cores or some. It runs the same sandbox as volunteers, and needs no setup."""
    if cores is not None and cores < 1:
        raise ValueError("cores must be at least 1")
    return Cluster([], cores, options)


class Cluster(Executor):
    """Runs jobs. Get one from `connect` or `local`. It is a `concurrent.futures.Executor`."""

    __module__ = "sheaf"

    def __init__(self, server: list[str], cores: int | None, options: Mapping[str, Any]) -> None:
        self._server, self._cores, self._options = server, cores, anchored(options)
        self._running: list[Table] = []
        self._closed = False
        at_once = JOBS_AT_ONCE if server else min(cores or 2, 2)  # each local job may use all cores
        self._batches = Batches(lambda job: self._start(job, quiet=True), at_once)

    def __repr__(self) -> str:
        return f"sheaf.connect({self._server[0].partition('=')[2]!r})" if self._server else "sheaf.local()"

    def options(self, **options: Any) -> Cluster:
        """The same cluster with other settings for its jobs.

        They are the keys of a job file, such as `project`, `name`, `packages`, `inputs`, `limits`, `check`, `seed`,
        `reuse` and `args`. `progress=False` hides the bar. `out` is a folder that keeps the results of a local job,
        with the files that its tasks wrote.
        """
        return Cluster(self._server, self._cores, {**self._options, **options})

    @overload  # type: ignore[override]
    def map(self, program: Program, /, **parameters: Any) -> Table: ...
    @overload
    def map(
        self, program: Callable[..., T], first: Iterable[Any], /, *more: Iterable[Any], **kwargs: Any
    ) -> Iterator[T]: ...
    def map(self, program: Any, /, *iterables: Iterable[Any], **parameters: Any) -> Table | Iterator[Any]:
        """Starts a task for each combination of the parameters, and returns their Table at once.

        The program is a function, or the path of a script or of a .wasm. A function gets the parameters by their
        names; the others get them as arguments. A number, text or dictionary is the same for all tasks.

        With positional iterables, this is `Executor.map`: it yields the results in order, and takes `timeout` and
        `chunksize`. Other keywords go to each call as they are.
        """
        self._check_open()
        if iterables:
            return self._map_in_order(program, list(zip(*iterables)), parameters)
        job = Job(program, parameters, grid=True)
        job.add({name: axis(name, values) for name, values in parameters.items()})
        return self._start(job)

    def _map_in_order(self, function: Callable[..., T], args: list[Any], kwargs: dict[str, Any]) -> Iterator[T]:
        kwargs.pop("chunksize", None)
        timeout = kwargs.pop("timeout", None)
        deadline = None if timeout is None else time.monotonic() + timeout
        if not args:
            return iter(())
        job = calls_of(function)
        job.add({"function": [function] * len(args), "args": args, "kwargs": [kwargs] * len(args)})
        return self._start(job)._in_order(deadline)

    def map_rows(self, program: Program, rows: Any, /) -> Table:
        """Like `map`, with a task for each row of a DataFrame, or for each dictionary in a list."""
        self._check_open()
        rows = rows.to_dict("records") if hasattr(rows, "to_dict") else list(rows)
        if not rows or any(not isinstance(row, Mapping) or row.keys() != rows[0].keys() for row in rows):
            raise ValueError("want one or more rows: dictionaries that all have the same keys")
        job = Job(program, rows[0], grid=False)
        job.add({name: [row[name] for row in rows] for name in rows[0]})
        return self._start(job)

    def submit(self, fn: Callable[..., T], /, *args: Any, **kwargs: Any) -> Future[T]:
        """Starts one call. Calls that follow one another closely become one job."""
        self._check_open()
        return self._batches.submit(fn, args, kwargs)

    def job(self, id: str | os.PathLike[str]) -> Table:
        """Finds a job again: by its id or name in a cluster, by its folder on this machine."""
        id = os.fspath(id)
        for table in self._running:
            if id in (table.id, table.name) and not table.done():
                return table
        quiet = not self._options.get("progress", True)
        if not self._server:
            if not os.path.isdir(id):
                raise Error(f'there is no folder {id}; a local job is kept only with sheaf.local(out="FOLDER")')
            id = os.path.abspath(id)
            return Table(id, os.path.basename(id), 0, ["job", "table", id], [], None, quiet).wait()
        view = call("job", "show", *self._server, "--", id)
        id, tasks = view["job"], view["levels"][0]["tasks"]
        return Table(id, view["name"], tasks, ["job", "table", id], self._server, None, quiet)

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Refuses new work, and waits for what was started."""
        self._closed = True
        self._batches.shutdown(wait, cancel_futures)
        for table in self._running if wait else ():
            if not table.done():
                table.wait()

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self.shutdown(wait=kind is None, cancel_futures=kind is not None)  # an error must not wait for hours

    def _check_open(self) -> None:
        if self._closed:
            raise RuntimeError("cannot schedule new futures after shutdown")

    def _start(self, job: Job, quiet: bool = False) -> Table:
        keys = dict(self._options)
        shown, id = keys.pop("progress", True), keys.pop("out", str(job.folder / "results"))
        file = job.write(keys)
        if self._server:
            try:
                id = call("job", "submit", file, "--yes", *self._server)["job"]
            except Error as error:
                raise Error(reworded(str(error))) from None
            command = ["job", "table", id]
        else:
            command = ["job", "run", file, "--out", id, *([f"--cores={self._cores}"] if self._cores else [])]
        table = Table(id, keys.get("name", job.name), job.tasks, command, self._server, job, quiet or not shown)
        if not quiet:  # others are known by their futures
            self._running = [table, *(other for other in self._running if not other.done())]
        return table
