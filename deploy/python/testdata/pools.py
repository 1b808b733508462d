"""Prints what pools and processes compute. The output must match native Python's, and so depends on no timing."""

import collections
import decimal
import functools
import itertools
import multiprocessing as mp
import multiprocessing.dummy
import os
import queue
import random
import threading
import time
import warnings
from concurrent import futures

calls, offset, seen, settings = 0, 0, [], {"rates": collections.Counter(a=1), "order": collections.OrderedDict(a=1)}


class Model:
    __slots__ = ("rng", "steps")
    made = 0

    def __init__(self):
        Model.made += 1
        self.rng, self.steps = random.Random(1), set()


model = Model()


def state():
    return repr((calls, offset, seen, settings, Model.made, model.steps, model.rng.random(), random.random()))


def meddle(n):
    global calls
    calls += 1
    seen.append(n)
    settings["rates"]["a"] += n
    settings["order"][n] = n
    model.steps.add(Model().made)
    random.seed(n)
    return state()


def initialize(n):
    global offset
    offset = n


def grow(items, n):
    items.append(n)
    return items


def invert(n):
    return 1 / n


def attempt(function, *args):
    try:
        return function(*args)
    except (ArithmeticError, ValueError, RuntimeError, queue.Empty) as error:
        return repr(error)


def consume(tasks, results, total, squares):
    for n in iter(tasks.get, None):
        with total.get_lock():
            total.value += n
        squares[n] = n * n
        results.put(n)


def record(table, names, lock, n):
    with lock:
        table[n] = [n]
        table[n].append("lost")
        names.total += n


def get_settings():
    return os.getcwd() == home, os.environ.get("MODE"), decimal.getcontext().prec, warnings.filters[0][0]


def change_settings():
    os.chdir(os.path.dirname(__file__))
    os.environ["MODE"] = "worker"
    decimal.getcontext().prec = 5
    warnings.simplefilter("error")


def read_seen():
    return seen


def read_removed():
    return settings["rates"], model.steps


class Sender(mp.Process):
    def run(self):
        self.ran = True
        self.end.send(meddle(5))
        raise SystemExit(3)


random.seed(1)
mp.freeze_support()
mp.set_start_method("fork")
print(mp.current_process().name, mp.cpu_count() == os.cpu_count() >= len(os.sched_getaffinity(0)) > 0)

for make in mp.Pool, mp.dummy.Pool:
    with make(1, initialize, (7,)) as pool:
        print(pool.map(meddle, [1, 2]), state(), pool.apply(meddle, (3,)), state(), sep="\n")
        print(pool.apply(os.getpid) == os.getpid())

# This pool forks new workers from a background thread, so the parent must not change or print anything while it is open.
with mp.get_context("fork").Pool(1, initialize, (7,), maxtasksperchild=1) as pool:
    answers = pool.map(meddle, [1, 2]), pool.apply(meddle, (3,)), pool.apply(os.getpid) == os.getpid()
print(*answers, state(), sep="\n")

with mp.Pool(2) as pool:
    items, got = [], []
    print(pool.map(functools.partial(grow, items), range(20)), items, pool.map(abs, []))
    print(pool.starmap(pow, [(2, 3), (3, 2)]), sorted(pool.imap_unordered(abs, range(-5, 0), 2)))
    results = pool.imap(invert, [1, 0, 2])
    print([attempt(next, results) for _ in range(3)], attempt(pool.map, invert, [1, 0]))
    for n in 0, 2:
        pool.apply_async(invert, (n,), callback=got.append, error_callback=got.append).wait()
    pool.map_async(invert, [4], callback=got.append)
    results = pool.imap(invert, [5])
    pool.close()
    pool.join()
    print(got, list(results), attempt(pool.map, abs, [1]))
with mp.Pool(1) as pool:
    print(next(n for n in pool.imap(abs, itertools.count()) if n > 3))

for make in futures.ProcessPoolExecutor, futures.ThreadPoolExecutor:
    with make(1, initializer=initialize, initargs=(9,)) as executor:
        print(list(executor.map(meddle, [1, 2, 3], chunksize=2)), state())
        print(executor.submit(grow, items, n=1).result(), items)
        pending = [executor.submit(invert, n) for n in range(3)]
        print(sorted(str(attempt(f.result)) for f in futures.as_completed(pending)), futures.wait(pending).not_done)
    print(attempt(executor.submit, abs, 1))

home = os.getcwd()
decimal.getcontext().prec = 9
warnings.simplefilter("ignore")
with mp.Pool(1) as pool, mp.dummy.Pool(1) as threads:
    seen.append("after the fork")
    print(pool.apply(get_settings), pool.apply(change_settings), pool.apply(get_settings), get_settings())
    print(pool.apply(read_seen), threads.apply(get_settings))

with mp.Pool(1) as pool:
    settings.pop("rates")["a"] = -1
    steps, model.steps = model.steps, set()
    steps.add(-1)
    print(pool.apply(read_removed))
settings["rates"] = collections.Counter()

tasks, results, total, squares = mp.Queue(2), mp.Queue(), mp.Value("l", 2**40), mp.Array("d", 5)
workers = [mp.Process(target=consume, args=(tasks, results, total, squares)) for _ in range(2)]
for worker in workers:
    worker.start()
for n in *range(5), None, None:
    tasks.put(n)
while results.empty():
    time.sleep(0.01)
print(sorted(results.get() for _ in range(5)), total.value, squares[:], attempt(results.get, True, 0.01))

for _ in range(2):
    sender = Sender()
    end, sender.end = mp.Pipe()
    sender.start()
    seen.append("after the start")
    print(end.recv(), sender.join(), sender.exitcode, sender.is_alive(), hasattr(sender, "ran"), state())

with mp.Manager() as manager, mp.Pool(2) as pool:
    table, names, log = manager.dict(), manager.Namespace(total=0), manager.list()
    pool.map(functools.partial(record, table, names, manager.Lock()), range(3))
    pool.map(log.append, range(3))
    print(sorted(dict(table).items()), sorted(table.values()), names.total, sorted(log), len(log))

print(threading.Event().wait(0.01), attempt(queue.Queue().get, True, 0.01))
mp.Process(target=print, args=("never joined",)).start()
