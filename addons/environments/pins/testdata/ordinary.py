"""Does what unseeded scripts do. Lines that start with "own" must differ between tasks, and all must be repeatable."""

import asyncio
import ctypes
import gzip
import importlib
import multiprocessing.pool
import os
import pickle
import platform
import queue
import random
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import timeit
import uuid
from collections.abc import Iterator
from concurrent import futures
from contextlib import contextmanager, suppress
from pathlib import Path


@contextmanager
def timed(name: str, at_least: float = 0) -> Iterator[None]:
    clocks = time.time, time.perf_counter, time.process_time
    began = [clock() for clock in clocks]
    yield
    elapsed = [clock() - start for clock, start in zip(clocks, began)]
    assert min(elapsed) > 0 and elapsed[0] >= at_least, (name, elapsed)
    print(name, *elapsed, flush=True)


def item(n: int) -> tuple[int, float]:
    sum(range(n % 3 * 200_000))
    return n, random.random()


def talk(n: int) -> None:
    print("own worker", item(n), time.time())


def compute_in_thread(seconds: float) -> int:
    def compute() -> None:
        while not done.is_set():
            pass

    done = threading.Event()
    threading.Thread(target=compute).start()
    time.sleep(seconds)
    done.set()
    return os.getpid()


def waits() -> None:
    with timed("sleep", 0.05):
        time.sleep(0.05)
    with timed("event", 0.05):
        assert not threading.Event().wait(0.05)
    with timed("queue", 0.045), suppress(queue.Empty):
        queue.Queue[int]().get(timeout=0.05)
    with timed("semaphore", 0.05):
        assert not multiprocessing.Semaphore(0).acquire(timeout=0.05)
    with timed("asyncio", 0.045):
        asyncio.run(asyncio.sleep(0.05))
    with timed("ten seconds", 10):
        end = time.time() + 10
        while time.time() < end:
            pass
    with timed("patient"):
        subprocess.run(["sleep", "0.1"], timeout=600, check=True)
    with timed("impatient"), suppress(subprocess.TimeoutExpired):
        subprocess.run(["sleep", "600"], timeout=0.1, check=True)
    began, library = time.time(), ctypes.CDLL(None)
    for _ in range(10_000):
        library.time(None)
    assert time.time() - began < 1, "a compiled solver would have run out of time"
    print("autorange", timeit.Timer().autorange())


def threads() -> None:
    stop = threading.Event()

    def poll() -> None:
        while not stop.is_set():
            time.time(), os.urandom(1)

    poller = threading.Thread(target=poll)
    with timed("contended"):
        began = time.monotonic_ns()
        poller.start()
        for _ in range(2_000_000):
            pass
        print("monotonic", time.monotonic_ns() - began)
        stop.set()
        poller.join(600)
    assert not poller.is_alive()


def pools() -> None:
    for method in "fork", "spawn", "forkserver":
        context = multiprocessing.get_context(method)
        with timed(method), context.Pool(3) as pool:
            print("own unordered", list(pool.imap_unordered(item, range(8))))
            result = pool.map_async(talk, range(3))
            while not result.ready():
                time.sleep(0.005)
    with multiprocessing.Pool(multiprocessing.cpu_count() - 2) as pool:
        for _ in pool.imap(talk, range(30)):
            print("received", flush=True)
    with timed("executor"), futures.ProcessPoolExecutor(3) as executor:
        pending = [executor.submit(item, n) for n in range(12)]
        pending[5].result(600)
        print("own completed", [future.result() for future in futures.as_completed(pending)])
    with timed("replaced"), multiprocessing.Pool(2, maxtasksperchild=1) as pool:
        print("own replaced", pool.map(item, range(5)))
    with timed("barrier"), multiprocessing.Manager() as manager, multiprocessing.Pool(2) as pool:
        barrier = manager.Barrier(2)
        assert {r.get(600) for r in [pool.apply_async(barrier.wait) for _ in range(2)]} == {0, 1}
    ready = multiprocessing.Semaphore(0)
    with multiprocessing.get_context("fork").Pool(2, ready.release):
        assert all(ready.acquire(timeout=600) for _ in range(2)), "an initializer never ran"
    with multiprocessing.Pool(2) as pool:
        assert len(set(pool.map(compute_in_thread, [4, 0]))) == 1, "a busy worker seemed stuck"


def thread_pools() -> None:
    with timed("threads"), futures.ThreadPoolExecutor(3) as executor:
        for _ in executor.map(talk, range(20)):
            print("own owner", random.random())
    with multiprocessing.pool.ThreadPool(3) as pool:
        print("own threads", list(pool.imap_unordered(item, range(20))))
    barrier = threading.Barrier(2)
    with futures.ThreadPoolExecutor(2) as executor:
        assert set(executor.map(barrier.wait, [600, 600])) == {0, 1}


def localhost() -> None:
    with socket.create_server(("", 0)) as server:
        port = server.getsockname()[1]
        with socket.create_connection((socket.gethostname(), port)) as client:
            accepted, address = server.accept()
            with accepted:
                client.sendall(b"x")
                assert accepted.recv(1) == b"x" and address == client.getsockname()
            assert client.getpeername() == ("127.0.0.1", port)
    socket.create_server(("localhost", port)).close()
    print("own port", port, address)


def files() -> None:
    os.mkdir("data")
    sys.path.append("data")
    for name in "mbxa":
        Path(f"data/{name}.py").write_text("")
        importlib.import_module(name)
    assert os.listdir("data") == ["a.py", "b.py", "m.py", "x.py"]
    with gzip.open("text.gz", "wt") as file:
        file.write("text")
    for kind in "zip", "gztar":
        shutil.make_archive("archive", kind, "data")


if __name__ == "__main__":
    assert time.gmtime().tm_year == 2000
    assert pickle.loads(pickle.dumps(time.perf_counter)) is time.perf_counter
    for value in random.random(), uuid.uuid4(), int(time.time()), os.getpid(), tempfile.mkdtemp():
        print("own", value)
    print(platform.platform(), os.sched_getaffinity(0), os.times())
    for part in threads, waits, pools, thread_pools, localhost, files:
        part()
    print("own at the end", os.urandom(8).hex(), time.time())

    # A sleep ends although signals keep interrupting it.
    signal.signal(signal.SIGALRM, lambda *_: None)
    signal.setitimer(signal.ITIMER_REAL, 0.01, 0.01)
    time.sleep(0.1)
    signal.setitimer(signal.ITIMER_REAL, 0)
