package sandbox_test

import (
	"fmt"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/task"
)

// scriptUnder is script2 for another version of the image.
func scriptUnder(t *testing.T, version int, strict bool, script string) sandbox.Request {
	t.Helper()
	q := script2(t, "", script)
	m, err := image.Decode(q.Module)
	if err != nil {
		t.Fatal(err)
	}
	m.Version, m.Strict, m.Home = version, strict, ""
	q.Module, q.Meter = m.Encode(), m.Meter()
	return q
}

// perlGroup starts a child with a grandchild, which both hold the pipe R open, once the child has run its argument.
const perlGroup = `exec perl -e '
	sub family(&) { pipe R, W; $child = fork; if (!$child) { $_[0]->(); fork and syswrite W, "x"; sleep 600 } close W; sysread R, $x, 1 }
`

func TestNativeImage4HasProcessGroups(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]string{
		`timeout 0.3 sh -c 'sleep 600; :' | cat; echo over`:                                               "over",
		perlGroup + `family { setpgrp }; print getpgrp($child) == $child, kill("-KILL", $child), <R>, 0'`: "110",
		perlGroup + `family { setpgrp }; print kill("-KILL", $child + 5000), $! + 0'`:                     "03",
		perlGroup + `family { }; $SIG{TERM} = "IGNORE"; print kill("TERM", 0), <R>, 0'`:                   "10",
		`perl -e 'setpgrp; $SIG{USR1} = sub { print "caught"; exit }; kill "USR1", 0; sleep 1 while 1'`:   "caught",
		`perl -e 'fork or do { setpgrp; kill "TERM", 0; print "alive"; exit }; wait; print $?'`:           "15",
	} {
		if got := outputsOf(t, scriptUnder(t, 4, false, script)); got != "stdout="+want {
			t.Errorf("%s: got %q, want %q", script, got, want)
		}
	}
}

func TestNativeImage4WaitsForAGroupOrEnds(t *testing.T) {
	t.Parallel()
	const waitid = `$info = "\0" x 128; syscall %d, 2, $child, $info, 4, 0` // P_PGID and WEXITED
	for script, want := range map[string]string{
		`family { setpgrp }; kill "KILL", $child; print waitpid($child, 0) == $child`:                  "1",
		`family { setpgrp }; kill "KILL", $child; print waitpid(-1, 0) == $child`:                      "1",
		`family { }; kill "KILL", $child; print waitpid(0, 0) == $child, $?`:                           "19",
		`family { setpgrp }; print waitpid(0, 1), $! + 0`:                                              "-110",
		`family { setpgrp }; kill "KILL", $child; wait; print waitpid(-$child, 0), $! + 0`:             "-110",
		`family { setpgrp }; waitpid(-$child, 1)`:                                                      "",
		`family { setpgrp }; family { }; waitpid(0, 1)`:                                                "",
		`family { setpgrp }; kill "KILL", $child; select undef, undef, undef, .2; waitpid(-$child, 0)`: "",
		`family { setpgrp }; ` + fmt.Sprintf(waitid, unix.SYS_WAITID):                                  "",
	} {
		q := scriptUnder(t, 4, false, perlGroup+script+"'")
		if want != "" {
			if got := outputsOf(t, q); got != "stdout="+want {
				t.Errorf("%s: got %q, want %q", script, got, want)
			}
			continue
		}
		o, err := runNative(t, q)
		if err != nil || o.Exit != task.ExitUnreachable || !strings.Contains(o.Diagnostic, "cannot select children by process group") {
			t.Errorf("%s: got %v, %s and %q", script, err, o.Exit, o.Diagnostic)
		}
	}
}

func TestNativeImage4NeverPretendsToLock(t *testing.T) {
	t.Parallel()
	const script = `flock -s /app/data/own flock -s /app/data/own cat b; echo | { flock 0; flock -n /dev/stdin sleep 0 || echo busy; }`
	if got := outputsOf(t, scriptUnder(t, 4, false, script)); got != "stdout=Bbusy" {
		t.Errorf("got %q", got)
	}
	for _, file := range []string{"/app/data/own", "/dev/null"} {
		o, err := runNative(t, scriptUnder(t, 4, false, "flock "+file+" cat b; exit 0"))
		if err != nil || o.Exit != task.ExitUnreachable || !strings.Contains(o.Diagnostic, "cannot take an exclusive lock") {
			t.Errorf("%s: got %v, %s and %q", file, err, o.Exit, o.Diagnostic)
		}
	}
}

// Stored jobs are not strict, and must keep their results.
func TestNativeOnlyStrictImagesRefuse(t *testing.T) {
	t.Parallel()
	const script = perlLocks + `open F, "+>/tmp/l"; print take $SET, $WRITE, 0, 0;
		print map { $_->() ? "ok " : $! + 0 . " " } sub { flock F, 2 }, sub { flock F, 1 }, sub { setpgrp }; print $ENV{OMP_WAIT_POLICY}'`
	for strict, want := range map[bool]string{false: "ok ok ok ok", true: "37 37 ok 1 passive"} {
		if got := outputsOf(t, scriptUnder(t, 1, strict, script)); got != "stdout="+want {
			t.Errorf("strict: %t; got %q, want %q", strict, got, want)
		}
	}
	const pretended = `flock /app/data/own flock /app/data/own perl -e 'setpgrp; print kill("KILL", 0), $ENV{OMP_WAIT_POLICY}'`
	if got := outputsOf(t, scriptUnder(t, 3, false, pretended)); got != "stdout=1" {
		t.Errorf("version 3: got %q", got)
	}
}
