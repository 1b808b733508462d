"""Prints how waits end. The output must match native Python's: a long timeout never expires, and a short one must."""

import multiprocessing as mp
import multiprocessing.dummy
import queue
import threading
from concurrent import futures

SHORT, LONG = 0.01, 100


def attempt(function, *args):
    try:
        return function(*args)
    except (EOFError, ValueError, queue.Empty, queue.Full) as error:
        return type(error).__name__


def finish(target, *args, context=mp):
    process = context.Process(target=target, args=args)
    process.start()
    process.join()


def report(function, *args):
    print(attempt(function, *args), flush=True)


def drain(mine, other):
    other.close()
    print(mine.recv(), mine.poll(LONG), attempt(mine.recv), flush=True)


event = mp.Event()
finish(report, event.wait, SHORT)
event.set()

event = threading.Event()
with futures.ThreadPoolExecutor() as executor:
    waited = executor.submit(event.wait, SHORT)
event.set()
report(waited.result)

with mp.Manager() as manager:
    for make, results in (mp.Pool, manager.Queue()), (mp.dummy.Pool, queue.Queue()):
        with make(1) as pool:
            calls = pool.imap(results.put, range(3))
            print([results.get(timeout=LONG) for _ in range(2)], list(calls), flush=True)

    numbers = manager.list([3])
    for n in numbers:
        if n:
            numbers.append(n - 1)
    report(list, numbers)

    for semaphore in mp.BoundedSemaphore(2), manager.BoundedSemaphore(2):
        print(semaphore.acquire(), attempt(semaphore.release), attempt(semaphore.release), flush=True)

full = mp.Queue(1)
full.put(1)
report(full.put, 2, True, SHORT)
mp.Process(target=full.get).start()
report(full.put, 2, True, LONG)

here, there = mp.Pipe()
finish(there.close)
report(here.poll, SHORT)
sender = mp.Process(target=there.send, args=(1,))
sender.start()
there.close()
print(here.recv(), here.poll(LONG), attempt(here.recv), flush=True)

here, there = mp.Pipe()
receiver = mp.Process(target=drain, args=(there, here))
receiver.start()
here.send(2)
here.close()
receiver.join()

mp.set_start_method("spawn", force=True)
finish(lambda: report(lambda: mp.current_process().name.split("-")[0]), context=mp.get_context("fork"))
