package python_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/task"
)

// compare runs a script of testdata in the sandbox and in native Python, and expects the same output.
func compare(t *testing.T, name string) {
	t.Helper()
	got := strings.Split(check(t, name, nil)["stdout"], "\n")
	interpreter, err := exec.LookPath("python3.11")
	if err != nil || runtime.GOOS != "linux" {
		t.Skip("needs python3.11 on Linux")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	native := exec.CommandContext(ctx, interpreter, filepath.Join("testdata", name))
	native.Env = append(os.Environ(), "PYTHONHASHSEED=0", "PYTHONUTF8=1")
	native.Stderr, native.WaitDelay = os.Stderr, time.Second
	printed, err := native.Output()
	if err != nil {
		t.Fatal(err)
	}
	want := strings.Split(string(printed), "\n")
	if len(got) != len(want) {
		t.Errorf("got %d lines, want %d", len(got), len(want))
	}
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			t.Errorf("line %d:\n got %s\nwant %s", i+1, got[i], want[i])
		}
	}
}

func TestHashesAndSizesMatchNativePython(t *testing.T) { compare(t, "widths.py") }

func TestPoolsMatchNativePython(t *testing.T) { compare(t, "pools.py") }

func TestWaitsMatchNativePython(t *testing.T) { compare(t, "waits.py") }

func TestJoblibIsBuiltIn(t *testing.T) { check(t, "parallel.py", nil) }

func TestPackagedJoblibGetsTheLoop(t *testing.T) {
	check(t, "parallel.py", packages(t, files{
		"joblib/__init__.py": "from .parallel import Parallel, delayed",
		"joblib/parallel.py": "from multiprocessing import TimeoutError, util\nParallel = None\ndelayed = lambda f: lambda *a, **k: (f, a, k)",
	}))
}

func TestPoolsReportWhatALoopCannotDo(t *testing.T) {
	const imports = "import queue, time\nfrom multiprocessing import *\nfrom multiprocessing.pool import ThreadPool\n"
	for _, c := range []struct {
		name, script string
		exit         task.Exit
		stderr       string
	}{
		{"listener", "Pool().apply_async(Manager().Queue().get)", 1, "would wait forever"},
		{"listening thread", "ThreadPool().apply_async(queue.Queue().get)", 1, "would wait forever"},
		{"never joined", "Process(target=Event().wait).start()", 1, "would wait forever"},
		{"polling", "e = Event()\ndef f():\n while not e.is_set(): time.sleep(1)\nProcess(target=f).start()\ne.set()", 1, "cannot happen"},
		{"fed too late", "q = Manager().Queue()\nPool().apply_async(q.get, (True, 9))\nq.put(1)", 1, "already timed out"},
		{"set too late", "e = Event()\nProcess(target=e.wait, args=[5]).start()\ne.set()", 1, "already timed out"},
		{"set after a timed join", "e = Event()\np = Process(target=e.wait, args=[5])\np.start()\np.join(1)\ne.set()", 1, "already timed out"},
		{"set by a later call", "e = Manager().Event()\np = Pool(2)\np.apply_async(e.wait, [5])\np.apply(e.set)", 1, "already timed out"},
		{"released too late", "s = Manager().Semaphore(0)\nPool().apply_async(s.acquire, (True, 5))\ns.release()", 1, "already timed out"},
		{"emptied too late", "q = Manager().Queue(1)\nq.put(1)\nPool().apply_async(q.put, (2, True, 5))\nq.get()", 1, "already timed out"},
		{"sent too late", "a, b = Pipe()\nPool().apply_async(a.poll, [5])\nb.send(1)", 1, "already timed out"},
		{"closed too late", "p = Pool()\na, b = Pipe()\np.apply_async(a.poll, [5])\nb.close()", 1, "already timed out"},
		{"thread's event", "import threading\ne = threading.Event()\nThreadPool().apply_async(e.wait, [5])\ne.set()", 1, "already timed out"},
		{"thread's queue", "q = queue.Queue()\nThreadPool().apply_async(q.get, (True, 5))\nq.put(1)", 1, "already timed out"},
		{"thread's barrier", "import threading\nThreadPool(2).map(threading.Barrier(2).wait, [5, 5])", 1, "cannot meet"},
		{"endless imap", "import itertools\nresults = Pool().imap(abs, itertools.count())\nEvent().wait(1)", 1, "cannot time out"},
		{"terminate", "p = Process()\np.start()\np.terminate()", 1, "cannot be stopped"},
		{"barrier", "Barrier(2)", 1, "not available"},
		{"exit in a worker", "Pool().map(exit, [0])", 1, "sys.exit"},
		{"unread import error", "Pool().apply_async(__import__, ('scipy',))", 1, "No module named 'scipy'"},
		{"large global", "big = [0] * 99999\nPool().map(lambda n: big.append(n), [1])", 1, "big changed while a worker had it"},
		{"large global in a late call", "big = [0] * 99999\nPool().map(lambda n: n == 2 and big.append(n), range(3))", 1, "big changed"},
		{"large global of the parent", "big = [0] * 99999\nwith Pool() as p: big[:] = p.map(lambda n: big[n], range(3))", 0, ""},
		{"changed after the fork", "big = [0] * 99999\np = Pool()\nbig[0] = 1\np.map(lambda n: big[n], [0])", 1, "big changed"},
		{"grown after the fork", "big = []\np = Pool()\nbig += [0] * 99999\np.map(lambda n: len(big), [0])", 1, "big changed"},
		{"unused by the worker", "big = [0] * 99999\np = Pool()\nbig[0] = 1\np.map(lambda n: n, [0])", 0, ""},
		{"late call of imap", "big = [0] * 99999\nlist(Pool().imap(lambda n: n == 2 and big.pop(), range(3)))\nbig.append(0)", 1, "big changed"},
		{"pool left open", "big = [0] * 99999\np = Pool()\nfor n in range(3): p.apply(lambda n: n == 2 and big.pop(), [n])", 1, "big changed"},
		{"closed but not joined", "big = [0] * 99999\np = Pool()\nfor n in range(3): p.apply_async(lambda n: big[n], [n])\np.close()\nbig[0] = 1", 0, ""},
		{"removed, then grown", "big = [[]]\np = Pool()\nbig.pop().extend([0] * 99999)\np.apply(lambda: len(big[0]))", 1, "big changed"},
		{"unused by replacements", "q = Queue()\nclass C:\n def __reduce__(self): return q.put(1) or (C, ())\nbig = [C()] * 99999\nPool(maxtasksperchild=1).map(abs, range(9), 1)\nassert q.qsize() == 1", 0, ""},
		{"changed by a replacement", "big = [0] * 99999\nPool(maxtasksperchild=1).map(lambda n: n == 2 and big.pop(), range(3), 1)", 1, "big changed"},
		{"not picklable", "import threading\nbig = [threading.Lock(), [0] * 99999]\nPool().map(lambda n: big[1].pop(), [1])", 1, "big changed"},
		{"long chain", "class Link: pass\nbig = None\nfor _ in range(9999): last, big = big, Link(); big.next = last\nPool().map(lambda n: bool(big), [1])", 0, ""},
		{"deep nest", "big = []\nfor _ in range(9999): big = [big]\nPool().map(lambda n: len(big), [1])", 1, "too deeply nested"},
		{"numpy's settings", "import numpy as np\nPool().apply(np.seterr, ('raise',))\nnp.log(0)", 0, "divide by zero"},
		{"file lock", "import fcntl", 1, "No module named 'fcntl'"},
		{"lock of a range", "import os\nos.lockf(1, 1, 0)", 1, "no attribute 'lockf'"},
		{"rest of joblib", "from joblib import dump", 1, "--package joblib"},
	} {
		t.Run(c.name, func(t *testing.T) {
			exit, out := run(t, imports+c.script, nil, 0)
			if exit != c.exit || !strings.Contains(out["stderr"], c.stderr) {
				t.Errorf("exit %d, want %d with %q; stderr:\n%s", exit, c.exit, c.stderr, out["stderr"])
			}
		})
	}
}
