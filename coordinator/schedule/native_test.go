package schedule

import (
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// natives is a crowd with one job of a native program, and a host of account n with
// a machine of a class.
func natives(replicate int) (*counted, *crowdJob, func(n int, cpu string) Host) {
	c := &counted{crowd: &crowd{rnd: rand.New(rand.NewPCG(1, 2)), moment: 1}}
	j := c.stuck(10)
	j.want, j.taken, j.class = nil, nil, map[uint64]task.Class{}
	j.Meter, j.Replicate = task.MeterLinuxAMD64, replicate
	return c, j, func(n int, cpu string) Host {
		class := task.Class{Platform: task.PlatformOf(task.MeterLinuxAMD64), CPU: cpu}
		return Host{ID: task.HostID(n), Account: task.AccountID(n), MayHold: 100, AllowAll: true, Native: []string{"1"}, Class: class}
	}
}

// One odd machine does not take the tasks that others could compute: a class
// begins when as many accounts as must agree have asked.
func TestAloneAClassBeginsNothing(t *testing.T) {
	c, _, host := natives(3)
	o := NewOverlay()
	for _, x := range []struct {
		account int
		cpu     string
		picks   int
		why     task.Reason
	}{
		{1, "odd", 0, task.ReasonClass},
		{1, "odd", 0, task.ReasonClass},
		{2, "x", 0, task.ReasonClass},
		{3, "x", 5, task.ReasonNone},
		{2, "x", 5, task.ReasonNone},
		{1, "odd", 0, task.ReasonClass},
	} {
		if picks, why := For(c, o, host(x.account, x.cpu), 5, c.rnd.Uint64N); len(picks) != x.picks || why != x.why {
			t.Errorf("account %d with a machine of class %q got %v because %q, want %d because %q", x.account, x.cpu, picks, why, x.picks, x.why)
		}
	}
	c, _, host = natives(1)
	if picks, _ := For(c, NewOverlay(), host(1, "odd"), 5, c.rnd.Uint64N); len(picks) != 5 {
		t.Errorf("where one result is enough, one machine got %v", picks)
	}
}

// Nobody gets a native program who did not name its project for that, or has another
// platform, and each is told why.
func TestNativeProgramsAreAllowedByName(t *testing.T) {
	c, _, host := natives(1)
	h := host(1, "x")
	for _, x := range []struct {
		name   string
		change func(*Host)
		why    task.Reason
	}{
		{"named", func(*Host) {}, task.ReasonNone},
		{"not named", func(h *Host) { h.Native, h.Allow = nil, []string{"1"} }, task.ReasonNative},
		{"another one is", func(h *Host) { h.Native = []string{"2"} }, task.ReasonNative},
		{"another processor", func(h *Host) { h.Class.Arch = "arm64" }, task.ReasonPlatform},
		{"nothing said", func(h *Host) { h.Class = task.Class{} }, task.ReasonPlatform},
	} {
		k := h
		x.change(&k)
		picks, why := For(c, NewOverlay(), k, 1, c.rnd.Uint64N)
		if (len(picks) == 1) != (x.why == task.ReasonNone) || why != x.why {
			t.Errorf("%s: got %v because %q, want it because %q", x.name, picks, why, x.why)
		}
	}
}

// Native jobs that a host cannot compute cost its contacts nothing, and what hosts
// make up about their class is not remembered without a bound.
func TestNativeJobsOfOthersAreNotLookedAt(t *testing.T) {
	c, _, host := natives(2)
	for k := range 1000 {
		j := c.stuck(1)
		j.Project, j.Meter = task.ProjectID(1+k%2), [...]uint16{task.MeterLinuxAMD64, task.MeterLinuxARM64}[k/2%2]
	}
	o := NewOverlay()
	for _, h := range []Host{{Account: 9, AllowAll: true, MayHold: 9}, {Account: 9, Native: []string{"3"}, MayHold: 9, Class: host(1, "x").Class}} {
		if picks, _ := For(c, o, h, 9, c.rnd.Uint64N); len(picks) > 0 || c.looks > 0 {
			t.Errorf("%+v got %v, and %d tasks were looked at", h, picks, c.looks)
		}
	}
	for n := range 3 * maxClasses {
		For(c, o, host(1+n%20, "made up "+strconv.Itoa(n)), 1, c.rnd.Uint64N)
	}
	if n := len(o.projects[1].asking); n > maxClasses {
		t.Errorf("%d classes are remembered, at most %d", n, maxClasses)
	}
}

func TestStandardInputNeedsANewClient(t *testing.T) {
	for _, meter := range []uint16{wasm.BaseMeter, wasm.MatrixMeter, task.MeterLinuxAMD64} {
		c := quiet()
		j := c.run(1, 10, nil)
		j.Meter, j.Replicate, j.Stdin = meter, 1, true
		for knows, want := range []task.Reason{task.ReasonOutdated, task.ReasonOutdated, task.ReasonOutdated, task.ReasonNone} {
			h := Host{
				ID: 1, Account: 1, MayHold: 1000, AllowAll: true, Now: c.now, Meter: uint16(knows),
				Native: []string{"1"}, Class: task.Class{Platform: task.PlatformOf(task.MeterLinuxAMD64), CPU: "a"},
			}
			if picks, why := For(c, c.o, h, 1, c.rnd.Uint64N); why != want || (len(picks) == 1) != (want == task.ReasonNone) {
				t.Errorf("meter %d, a client that knows %d: %d tasks because %q, want %q", meter, knows, len(picks), why, want)
			}
		}
	}
}

func TestSetupNeedsANewClient(t *testing.T) {
	for knows, want := range map[uint16]task.Reason{0: task.ReasonOutdated, wasm.FolderMatrixMeter: task.ReasonOutdated, task.SetupSupport: task.ReasonNone} {
		c := quiet()
		j := c.run(1, 10, nil)
		j.Meter, j.Replicate, j.Setup = wasm.BaseMeter, 1, true
		h := Host{ID: 1, Account: 1, MayHold: 1000, AllowAll: true, Now: c.now, Meter: knows}
		if picks, why := For(c, c.o, h, 1, c.rnd.Uint64N); why != want || (len(picks) == 1) != (want == task.ReasonNone) {
			t.Errorf("a client that knows %d: %d tasks because %q, want %q", knows, len(picks), why, want)
		}
	}
	if wasm.ContractOf(task.SetupSupport) != "" || wasm.ContractOf(task.ImageSupport) != "" {
		t.Error("clients report these numbers for other features, so meters must skip them")
	}
}

func TestNewImagesNeedNewClients(t *testing.T) {
	for _, meter := range []uint16{task.MeterImage2AMD64, task.MeterPinnedAMD64} {
		for client, want := range map[uint16]task.Reason{task.SetupSupport: task.ReasonOutdated, task.ImageSupport: task.ReasonNone} {
			c, j, host := natives(1)
			h := host(1, "amd64-v3")
			j.Meter, h.Meter = meter, client
			if picks, why := For(c, NewOverlay(), h, 1, c.rnd.Uint64N); why != want {
				t.Errorf("meter %#x: a client that knows meter %d got %v because %q, want %q", meter, client, picks, why, want)
			}
		}
	}
}

func TestImage3NeedsNewClients(t *testing.T) {
	if wasm.ContractOf(task.Image3Support) != "" {
		t.Error("clients report this number for images, so meters must skip it")
	}
	for client, want := range map[uint16]task.Reason{wasm.FolderLargeMeter: task.ReasonOutdated, task.Image3Support: task.ReasonNone} {
		c, j, host := natives(1)
		h := host(1, "amd64-v3")
		j.Meter, j.Image3, h.Meter = task.MeterImage2AMD64, true, client
		if picks, why := For(c, NewOverlay(), h, 1, c.rnd.Uint64N); why != want {
			t.Errorf("a client that knows meter %d got %v because %q, want %q", client, picks, why, want)
		}
	}
}

func TestStrictImagesNeedClientsThatKnowThem(t *testing.T) {
	for knows, want := range map[bool]task.Reason{false: task.ReasonOutdated, true: task.ReasonNone} {
		c, j, host := natives(1)
		h := host(1, "amd64-v3")
		j.Meter, j.Strict, h.Meter, h.Strict = task.MeterImage2AMD64, true, task.ImageSupport, knows
		if picks, why := For(c, NewOverlay(), h, 1, c.rnd.Uint64N); why != want {
			t.Errorf("known: %t; got %v because %q, want %q", knows, picks, why, want)
		}
	}
}

func TestTensorsNeedRoomForTheModel(t *testing.T) {
	for room, want := range map[uint64]task.Reason{0: task.ReasonOutdated, 5<<30 - 1: task.ReasonImage, 5 << 30: task.ReasonNone} {
		c, j, host := natives(1)
		j.Meter = task.MeterTensors
		j.Disk = 5 << 30
		h := host(1, "amd64-v3")
		h.Meter = task.ImageSupport
		h.TensorRoom = room
		if picks, why := For(c, NewOverlay(), h, 1, c.rnd.Uint64N); why != want {
			t.Errorf("with %d bytes: got %v because %q, want %q", room, picks, why, want)
		}
	}
}

func TestACardLimitsOnlyTasksThatFitOnIt(t *testing.T) {
	for _, test := range []struct {
		card     uint64
		cardWant *uint16
		picks    int
	}{{1, nil, 3}, {1, new(uint16(0)), 0}, {1, new(uint16(2)), 2}, {0, new(uint16(0)), 3}} {
		c, j, host := natives(1)
		j.Meter = task.MeterTensors
		j.Model.Card = test.card
		h := host(1, "amd64-v3")
		h.Meter = task.ImageSupport
		h.TensorRoom = 1
		h.CardMemory = 1
		h.CardWant = test.cardWant
		if picks, why := For(c, NewOverlay(), h, 3, c.rnd.Uint64N); len(picks) != test.picks {
			t.Errorf("%+v: got %v because %q", test, picks, why)
		}
	}
}

func TestWideTasksCountAsTheirCores(t *testing.T) {
	for _, want := range []struct {
		widest, picks int
		why           task.Reason
	}{{0, 0, task.ReasonOutdated}, {3, 0, task.ReasonCores}, {4, 2, task.ReasonNone}} {
		c, j, host := natives(1)
		h := host(1, "amd64-v3")
		j.Cores, h.Widest = 4, want.widest
		if picks, why := For(c, NewOverlay(), h, 6, c.rnd.Uint64N); len(picks) != want.picks || why != want.why {
			t.Errorf("got %v because %q, want %+v", picks, why, want)
		}
	}
}

// A busy host may not call again for minutes, so it counts for jobs that arrive meanwhile. An idle one soon calls, or has
// left.
func TestBusyHostsCountForLaterJobs(t *testing.T) {
	for _, sites := range []bool{false, true} {
		for open, want := range []task.Reason{task.ReasonClass, task.ReasonNone} {
			c, j, host := natives(2)
			o, earlier := NewOverlay(), host(1, "x")
			j.Sites, earlier.Open = sites, open
			For(quiet(), o, earlier, 0, c.rnd.Uint64N)
			o.moment = 0 // the job arrives
			if picks, why := For(c, o, host(2, "x"), 1, c.rnd.Uint64N); why != want {
				t.Errorf("sites %t, after a host with %d tasks: got %v because %q, want %q", sites, open, picks, why, want)
			}
		}
	}
}
