"""Where jobs run: a cluster, or this machine."""

from __future__ import annotations

import collections
import contextlib
import itertools
import json
import os
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Executor, Future
from pathlib import Path
from typing import Any, TypeVar, overload

from . import _call, _dask, _stack
from ._environment import Environment
from ._errors import Error, Unchecked, called_by
from ._followed import Followed
from ._futures import Batches, calls_of
from ._installed import canonical
from ._job import Job, Program, accepts, anchored, reuses
from ._luggage import Luggage
from ._parameters import axis, listed, records
from ._program import call
from ._reach import reach_flag
from ._rounds import Run
from ._rounds_job import START, RoundsJob
from ._statement import Statement
from ._stream import MAX_JOBS, Function, Stream, Tasks
from ._table import Table

T = TypeVar("T")
F = TypeVar("F", bound=Followed)

JOBS_AT_ONCE = 16  # of submitted calls in a cluster; further calls gather meanwhile
MAX_LINKED = 2048  # results that a job can read of others

_job_numbers = itertools.count()  # in this process


def connect(
    server: str | Sequence[str] | None = None,
    *,
    account: str | os.PathLike[str] | None = None,
    timeout: float = 60,
    plain_http: bool = False,
    sample: int | str | None = None,
    **options: Any,
) -> Cluster:
    """Connects to a cluster, given the URL of any of its coordinators (by default, $SHEAF_SERVER).

    `account` is your key file. It defaults to the `sheaf` command's key, which is created if necessary.
    `timeout` is how many seconds to wait for the cluster. For other keywords, see `Cluster.options`.

    `sample` is how many of each job's calls this machine recomputes to check the results (by default, $SHEAF_SAMPLE
    or 3 %). With "off", results arrive at once, on the volunteers' word, and Unchecked is never raised.
    """
    server = server or os.environ.get("SHEAF_SERVER")
    if not server:
        raise Error('no cluster given; use sheaf.connect("https://..."), set SHEAF_SERVER, or use sheaf.local()')
    flags = [f"--server={server if isinstance(server, str) else ','.join(server)}", f"--timeout={timeout}s"]
    if account is not None:
        flags.append(f"--account={os.path.abspath(os.path.expanduser(account))}")
    if plain_http:
        flags.append("--plain-http")
    call("job", "list", *flags)  # a wrong address is told here, not at the first job
    if sample is not None or (sample := os.environ.get("SHEAF_SAMPLE")):
        flags.append(f"--sample={'off' if sample in (0, '0') else sample}")
    return Cluster(flags, None, options)


def local(cores: int | None = None, **options: Any) -> Cluster:
    """Returns a Cluster that runs jobs on this machine, in the same sandbox that volunteers use. No setup is needed."""
    if cores is not None and cores < 1:
        raise ValueError("cores must be at least 1")
    return Cluster([], cores, options)


class Cluster(Executor):
    """Runs jobs. Get one from `connect` or `local`. It is a `concurrent.futures.Executor`."""

    __module__ = "sheaf"

    def __init__(self, server: list[str], cores: int | None, options: Mapping[str, Any]) -> None:
        self._server, self._cores, self._options = server, cores, anchored(options)
        self._running: list[Followed] = []
        self._published = set(map(canonical, self._options.get("publish", ())))  # grows as the user agrees
        self._libraries = _stack.of_packages(() if self._environment() else self._options.get("packages", ()))
        self._closed = False
        self._last_step: tuple[object, Table] | None = None  # of a sampler or optimizer, which is measured only once
        at_once = JOBS_AT_ONCE if server else min(cores or 2, 2)  # each local job may use all cores
        self._batches = Batches(lambda job: self._start(job, batch=True), at_once)
        self._batch_numbers = itertools.count()

    def __repr__(self) -> str:
        return f"sheaf.connect({self._server[0].partition('=')[2]!r})" if self._server else "sheaf.local()"

    def __call__(self, work: Any, items: Any, /, **options: Any) -> Any:
        """Lets a cluster be passed as scipy's `workers` and as Dask's `scheduler`, which both call it."""
        if isinstance(work, Mapping) or hasattr(work, "__dask_graph__"):
            return _dask.compute(self.map_rows, work, items, options, self._environment)
        return self.map(work, items, **options)

    def options(self, **options: Any) -> Cluster:
        """Returns a Cluster with the same connection and different job options.

        Options are job file keys, such as `project`, `name`, `packages`, `inputs`, `limits`, `check`, `seed`,
        `reuse` and `args`. `progress=False` hides the progress bar. `out` is a directory in which to keep a local
        job's results, including the files that its tasks wrote.

        `models` are the names of pretrained models that tasks load. `split` is a file or directory that `map` divides
        among the tasks of a script. `gather` is a directory that gets the tasks' files before `Table.wait` returns.

        Jobs are private. `public=True` lets everyone read them, including the functions and data that they send.

        `check={"trusted_sites": True}` lets different machines of a site that the operator trusts confirm each other.

        `requirements` is a file such as requirements.txt, or a list such as ["scipy", "numba>=0.60"]. Calls that need
        these packages run in an environment that has them, and with `native=True`, all calls do. `publish` names the
        private packages that may be uploaded.
        """
        return Cluster(self._server, self._cores, {**self._options, **options})

    @overload  # type: ignore[override]
    def map(self, program: Program, /, **parameters: Any) -> Table: ...
    @overload
    def map(
        self, program: Callable[..., T], first: Iterable[Any], /, *more: Iterable[Any], **kwargs: Any
    ) -> Iterator[T]: ...
    def map(self, program: Any, /, *iterables: Iterable[Any], **parameters: Any) -> Table | Iterator[Any]:
        """Starts a call for each combination of the parameters, and returns their Table at once.

        The program is a function, or the path of a script or .wasm file. A function receives the parameters as
        keyword arguments; other programs receive them on the command line. A number, string or dictionary is passed
        unchanged to every task. If a parameter is a Table or a Run, the cluster waits for it to finish, and the
        function receives its `results()` or `result()`.

        With positional iterables, this is `Executor.map`: it yields the results in order, and takes `timeout` and
        `buffersize`. Other keywords are passed unchanged to each call.

        Short calls are packed into tasks automatically. `chunksize` sets the number of calls in a task, unless the
        function has a parameter of that name.
        """
        self._check_open()
        if iterables:
            buffersize = None if accepts(program, "buffersize") else parameters.pop("buffersize", None)
            if buffersize is not None:
                return self._map_buffered(program, zip(*iterables), buffersize, parameters)
            lazy = any(isinstance(iterable, Iterator) for iterable in iterables)
            return self._map_in_order(program, listed(zip(*iterables)) if lazy else list(zip(*iterables)), parameters)
        split = "split" in self._options or not callable(program) and str(program).endswith(".jsonl")
        chunksize = None if accepts(program, "chunksize") and not split else parameters.pop("chunksize", None)
        environment = self._environment()
        axes, earlier = _sorted_out(parameters, callable(program))

        def pack(stack: _stack.Stack) -> Job:
            job = Job(program, axes, environment, grid=True, earlier=earlier, stack=stack, split=split)
            job.set_chunksize(chunksize)
            job.add(axes)
            self._give(job, earlier)
            return job

        return self._start(_stack.smallest(pack, self._libraries))

    def rounds(
        self,
        work: Callable[..., Any],
        combine: Callable[..., Any],
        /,
        *,
        start: Any,
        rounds: int | Mapping[str, int],
        **parameters: Any,
    ) -> Run:
        """Starts a loop that runs unattended on the cluster, and returns its Run at once.

            state = start
            for round in range(1, rounds + 1):
                state = combine(state, [work(state, shard=shard) for shard in shards])

        Parameters work as in `map`, with a task for each combination. Either function receives `round` if it has a
        parameter of that name, and `combine` receives other jobs' results in the same way. `combine` may call
        `sheaf.report` and `sheaf.enough`. With rounds={"at_most": 500}, it must call `sheaf.enough` within 500 rounds.
        """
        self._check_open()
        environment = self._environment()
        axes, earlier = _sorted_out(parameters, for_function=True)

        def pack(stack: _stack.Stack) -> RoundsJob:
            job = RoundsJob(work, combine, rounds, axes, earlier, environment, stack)
            job.add(axes)
            self._give(job, {START: start, **earlier})
            return job

        job = _stack.smallest(pack, self._libraries)
        id, name, command, quiet = self._submit(job)
        command = [*command, "--follow"] if not self._server else ["job", "watch", id]
        return self._note(Run(id, name, job.most, command, self._server, job, quiet))

    def stream(
        self,
        job_file: str | os.PathLike[str],
        first: Tasks,
        function: Function,
        /,
        *,
        directory: str | os.PathLike[str],
        in_flight: int = 1000,
        jobs: int = 500,
        state: dict[str, Any] | None = None,
    ) -> Statement:
        """Runs tasks of a job file, calls `function` with each final Result, and runs the tasks that it returns.

        A task is a dictionary of parameters, and the job file has no `split`. When no task is left, the call returns
        the Statement for all results. Up to `in_flight` tasks run at a time, in up to `jobs` jobs. Tasks that share a
        job end together.

        If the process ends, call this again with the same `directory`. No task is lost or submitted twice, but a call
        of `function` that was cut short is repeated. `state` is a dictionary of JSON values that the function may
        change. It is saved together with the returned tasks, and restored after a restart.
        """
        self._check_open()
        if in_flight < 1 or not 1 <= jobs <= MAX_JOBS:
            raise ValueError(f"in_flight must be at least 1, and jobs from 1 to {MAX_JOBS}")
        if keys := self._options.keys() - {"progress"}:
            raise TypeError(f"a stream takes its options from its job file; set {', '.join(sorted(keys))} there")
        cores = self._cores or os.cpu_count() or 1
        if not self._server:
            in_flight = jobs = min(in_flight, cores)
        state = {} if state is None else state
        stream = Stream(Path(directory).absolute())
        with contextlib.closing(stream.db):
            stream.open(first, "a cluster" if self._server else "this machine", state)
            flags = self._server or [f"--cores={cores}"]
            return stream.run(os.fspath(job_file), flags, function, state, in_flight, jobs)

    def _give(self, job: Job, values: Mapping[str, Any]) -> None:
        """Only the cluster that has a job can wait for it. Results from elsewhere are waited for here."""
        for name, value in values.items():
            if not isinstance(value, (Table, Run)):
                job.carry(name, value)
            elif not self._server or value._server[:1] != self._server[:1]:
                job.carry(name, self._outcome(value))
            elif value._job and value._job._file.endswith(".jsonl"):
                job.carry(name, self._outcome(value))  # the cluster would pass counts instead of answers
            elif isinstance(value, Table) and value._shared and (self._options.get("partial") or value._in_parts):
                job.carry(name, self._outcome(value))  # the cluster would leave out a failed call's whole task
            elif value._job and value._job.native and not job.luggage.environment:
                job.carry(name, self._outcome(value))  # refuses results that WebAssembly cannot rebuild
            elif isinstance(value, Table) and (value._shared or len(value)) > MAX_LINKED:
                raise ValueError(
                    f"{value.name} has {len(value):,} tasks, but a job can read at most {MAX_LINKED:,} results; "
                    "use fewer, larger tasks, or wait for them here and pass [table.results()]"
                )
            else:
                job.link(name, value.id, _call.STATE if isinstance(value, Run) else "", value._classes)
                libraries = value._job.luggage.modules.stack if value._job else ()  # its results may need them
                job.luggage.modules.include(libraries)
                job.luggage.needs_native |= not value._job or value._job.native or bool(libraries)

    def _outcome(self, earlier: Table | Run) -> Any:
        if isinstance(earlier, Run):
            return earlier.result()
        return [row.result() for row in earlier.rows() if row.ok] if self._options.get("partial") else earlier.results()

    def _map_in_order(self, function: Callable[..., T], args: list[Any], kwargs: dict[str, Any]) -> Iterator[T]:
        chunksize = kwargs.pop("chunksize", None)
        timeout = kwargs.pop("timeout", None)
        deadline = None if timeout is None else time.monotonic() + timeout
        if not args:
            return iter(())

        def pack(stack: _stack.Stack) -> Job:
            job = calls_of(function, self._environment(), stack)
            job.add_calls(function, args, kwargs)
            return job

        job = _stack.smallest(pack, self._libraries)
        looped = called_by("scipy", "emcee") and "chunksize" not in self._options
        last = self._last_step
        if looped and chunksize is None and last and last[0] is function and len(last[1]) == len(args):
            chunksize = last[1]._calls_in_first_task or None
        job.set_chunksize(chunksize)
        table = self._start(job)
        self._last_step = (function, table) if looped else None
        return table._in_order(deadline)

    def _map_buffered(
        self, function: Callable[..., T], args: Iterator[Any], buffersize: int, kwargs: dict[str, Any]
    ) -> Iterator[T]:
        """Submits a call for each result that is taken, so the arguments may be endless."""
        if not isinstance(buffersize, int):
            raise TypeError("buffersize must be an integer or None")
        if buffersize < 1:
            raise ValueError("buffersize must be at least 1")
        kwargs.pop("chunksize", None)  # submitted calls are packed as they gather
        timeout = kwargs.pop("timeout", None)
        deadline = None if timeout is None else time.monotonic() + timeout
        calls = (self.submit(function, *each, **kwargs) for each in args)
        futures = collections.deque(itertools.islice(calls, buffersize))

        def results() -> Iterator[T]:
            try:
                while futures:
                    futures.extend(itertools.islice(calls, 1))
                    yield futures[0].result(None if deadline is None else deadline - time.monotonic())
                    futures.popleft()
            finally:
                for future in futures:
                    future.cancel()

        return results()

    def map_rows(self, program: Program, rows: Any, /, *, chunksize: int | None = None) -> Table:
        """Like `map`, with a call for each row of a DataFrame, or for each dictionary in a list."""
        self._check_open()
        rows = records(rows)

        def pack(stack: _stack.Stack) -> Job:
            job = Job(program, rows[0], self._environment(), grid=False, stack=stack)
            job.set_chunksize(chunksize)
            job.add({name: [row[name] for row in rows] for name in rows[0]})
            return job

        return self._start(_stack.smallest(pack, self._libraries))

    def submit(self, fn: Callable[..., T], /, *args: Any, **kwargs: Any) -> Future[T]:
        """Schedules one call. Calls made in quick succession are batched into one job."""
        self._check_open()
        return self._batches.submit(fn, args, kwargs, self._environment(), self._libraries)

    def what_travels(self, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> dict[str, str]:
        """Like `sheaf.what_travels`, with this cluster's requirements. It may build their environment."""
        environment = self._environment() and Environment(self._options, None)
        return _stack.smallest(
            lambda stack: Luggage(environment, stack=stack).list_call(function, args, kwargs), self._libraries
        )

    def job(self, id: str | os.PathLike[str]) -> Any:
        """Returns an existing job's Table or Run, given its ID or name (on a cluster) or its directory (locally)."""
        id = os.fspath(id)
        for known in self._running:
            if id in (known.id, known.name) and not known.done():
                return known
        quiet = not self._options.get("progress", True)
        if not self._server:
            return _in_folder(id, quiet)
        view = call("job", "show", *self._server, "--", id)
        id, chain = view["job"], view.get("chain")
        if chain and (most := chain["steps"][-1].get("max_rounds")):
            return Run(id, view["name"], most, ["job", "watch", id], self._server, None, quiet)
        tasks = 0 if chain else view["levels"][0]["tasks"]
        table = Table(id, view["name"], view.get("calls", tasks), ["job", "table", id], self._server, None, quiet)
        table._shared = tasks if "calls" in view else 0
        return table

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Stops accepting new work, and waits for running jobs to finish."""
        self._closed = True
        self._batches.shutdown(wait, cancel_futures)
        for table in self._running if wait else ():
            if not table.done():
                with contextlib.suppress(Unchecked):  # that is for whoever reads the results
                    table.wait()

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self.shutdown(wait=kind is None, cancel_futures=kind is not None)  # an error must not wait for hours

    def _environment(self) -> Environment | None:
        """Returns a new Environment for each job, because the requirements file may have changed."""
        if self._options.get("requirements") is None and not self._options.get("native"):
            return None
        return Environment(self._options, self._published if self._server else None)

    def _check_open(self) -> None:
        if self._closed:
            raise RuntimeError("cannot schedule new futures after shutdown")

    def _seed(self, job: Job, batch: bool) -> Any:
        """Returns a new seed for each job, unless the user chose one or a repeated call must find its earlier results."""
        seed = self._options.get("seed", 0)
        if isinstance(job, RoundsJob) or reuses(self._options):
            return seed
        if not self._options.keys() & {"seed", "out"}:
            number = next(_job_numbers)  # predictable, so that a job without random numbers keeps its result root
            return int.from_bytes(os.urandom(8), "big") if job.luggage.may_draw() else number
        if batch and type(seed) is int and 0 <= seed < 2**64:
            return seed ^ (next(self._batch_numbers) << 32)  # far from the seed that the user will try next
        return seed

    def _submit(self, job: Job, batch: bool = False) -> tuple[str, str, list[str], bool]:
        """The job's id and name, the command that gives its results, and whether progress is hidden."""
        looped = called_by("scipy", "emcee", "sheaf._handover")  # one of many jobs for a single call of the user's
        keys = {"progress": not looped, **self._options, "seed": self._seed(job, batch or looped)}
        shown, id = keys.pop("progress", True), keys.pop("out", str(job.folder / "results"))
        if "gather" in keys and isinstance(job, RoundsJob):
            raise TypeError("gather does not apply to rounds; use out, or run: sheaf job fetch JOB --gather DIR")
        if self._server and not keys.get("public"):
            keys.setdefault("private", True)  # an older sheaf program would publish the job
        file = job.write(keys)
        if self._server:
            runtime: dict[str, Any] = {"native": True} if job.native else {"stack": sorted(job.luggage.modules.stack)}
            reach = reach_flag(self._server, {**self._options, **runtime})
            submitted = call("job", "submit", file, "--yes", "--attend", reach, *self._server)
            id, job.shared = submitted["job"], submitted["tasks"] if "calls" in submitted else 0
            command = ["job", "table", id]
        else:
            command = ["job", "run", file, "--out", id, *([f"--cores={self._cores}"] if self._cores else [])]
        return id, keys.get("name", job.name), command, not shown

    def _start(self, job: Job, batch: bool = False) -> Table:
        id, name, command, hidden = self._submit(job, batch)
        table = Table(id, name, job.tasks, command, self._server, job, batch or hidden, self._options.get("gather"))
        return table if batch else self._note(table)  # batches are known by their futures

    def _note(self, started: F) -> F:
        self._running = [started, *(other for other in self._running if not other.done())]
        return started


def _sorted_out(parameters: Mapping[str, Any], for_function: bool) -> tuple[dict[str, list[Any]], dict[str, Any]]:
    """The values of the parameters that make tasks, and the parameters that are other jobs."""
    earlier = {name: value for name, value in parameters.items() if isinstance(value, Followed)}
    axes = {name: axis(name, values, for_function) for name, values in parameters.items() if name not in earlier}
    return axes, earlier


def _in_folder(folder: str, quiet: bool) -> Table | Run:
    if not os.path.isdir(folder):
        raise Error(f'no such directory: {folder}; a local job is kept only with sheaf.local(out="DIR")')
    id = os.path.abspath(folder)
    if any(Path(id).glob("steps/*/00001")):
        name = json.loads(Path(id, "chain.json").read_bytes())["name"]
        return Run(id, name, 0, ["job", "table", id, "--follow"], [], None, quiet).wait()
    return Table(id, os.path.basename(id), 0, ["job", "table", id], [], None, quiet).wait()
