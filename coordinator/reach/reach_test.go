package reach

import (
	"fmt"
	"net/url"
	"reflect"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/schedule"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

var image = protocol.Needs{Meter: task.MeterPinnedAMD64, Memory: 1 << 30, Disk: 1<<30 + 1}

// host returns a machine, with an account of its own, that may run image for the project lab.
func host(n int) *schedule.Host {
	return &schedule.Host{
		ID: task.HostID(n), Account: task.AccountID(n), AllowAll: true, Native: []string{"other", "lab"},
		Class: task.Class{Platform: task.PlatformOf(image.Meter), CPU: "amd64-v3 GenuineIntel"},
		Meter: task.ImageSupport, Memory: 1 << 30, ImageRoom: 2 << 30,
	}
}

func TestChangedOfferGivesReason(t *testing.T) {
	type unable = protocol.Unable
	for name, c := range map[string]struct {
		change func(*schedule.Host)
		want   unable
	}{
		"unknown memory":      {func(h *schedule.Host) { h.Memory = 0 }, unable{}},
		"Windows, no consent": {func(h *schedule.Host) { h.Class.OS, h.Native = "windows", nil }, unable{System: 1}},
		"old CPU":             {func(h *schedule.Host) { h.Class.CPU = "amd64-v2 GenuineIntel" }, unable{CPU: 1}},
		"old client":          {func(h *schedule.Host) { h.Meter = task.SetupSupport }, unable{Client: 1}},
		"little memory":       {func(h *schedule.Host) { h.Memory-- }, unable{Memory: 1}},
		"only WebAssembly":    {func(h *schedule.Host) { h.Allow, h.Native = h.Native, nil }, unable{Consent: 1}},
		"another project":     {func(h *schedule.Host) { h.Native[1] = "lad" }, unable{Consent: 1}},
		"disk is rounded up":  {func(h *schedule.Host) { h.ImageRoom = image.Disk }, unable{Disk: 1}},
	} {
		f, h := NewFleet(), host(1)
		f.Note(h, false)
		c.change(h)
		f.Note(h, false)
		if got := f.count("lab", &image, 0); got.Machines != 1 || got.Unable != c.want || (got.Able == 1) != (c.want == unable{}) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestCountsAccountsOfRecentVolunteers(t *testing.T) {
	f, twin, amd, referee := NewFleet(), host(3), host(4), host(5)
	twin.Account, amd.Class.CPU, referee.Referee = 1, "amd64-v3 AuthenticAMD", 1
	amd.AllowAll, amd.Allow = false, []string{"lab"}
	for _, h := range []*schedule.Host{host(1), host(2), twin, amd, referee} {
		f.Note(h, false)
	}
	f.Note(host(6), true)
	want := protocol.ReachView{Machines: 5, Able: 4, Accounts: 3, Alike: 2, Unable: protocol.Unable{Client: 1}}
	if got := f.count("lab", &image, keptFor); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	for project, accounts := range map[string]int{"lab": 3, "new": 2} {
		if got := f.count(project, &protocol.Needs{Meter: 1}, keptFor); got.Alike != accounts {
			t.Errorf("WebAssembly of %s: got %+v, want %d accounts", project, got, accounts)
		}
	}
	if got := f.count("lab", &image, keptFor+1); got.Machines != 0 {
		t.Errorf("silent machines still count: %+v", got)
	}
}

// The answers are the same wherever the one volunteer outside the large countries lives.
func TestRegionsDoNotLocateAVolunteer(t *testing.T) {
	for _, home := range []task.Region{"LU", "MT", ""} {
		f := NewFleet()
		for i := range 21 {
			h := host(i + 1)
			h.Region = []task.Region{"DE-BY", "FR", home}[i/10]
			f.Note(h, false)
		}
		for _, c := range []struct {
			regions []task.Region
			able    int
			atMost  bool
		}{
			{[]task.Region{"DE"}, 10, false},
			{[]task.Region{"DE-HH"}, 10, true},
			{[]task.Region{"LU"}, 1, true},
			{[]task.Region{"LU", "DE"}, 11, true},
		} {
			got := f.count("lab", &protocol.Needs{Regions: c.regions}, 0)
			if got.Able != c.able || got.AtMost != c.atMost || got.Unable.Region != 21-c.able {
				t.Errorf("with a volunteer in %q: got %+v, want %+v", home, got, c)
			}
		}
	}
}

func TestVaryingQueriesShareABudget(t *testing.T) {
	const allowed = 10
	f := NewFleet()
	f.Note(host(scansPerSecond/allowed), false)
	for _, now := range []task.Millis{0, 1000} {
		for i := range allowed + 2 {
			_, err := f.Count("lab", &protocol.Needs{Memory: uint64(i)}, now)
			if protocol.HasCode(err, protocol.CodeOverloaded) != (i >= allowed) {
				t.Errorf("count %d at %d ms: got %v", i, now, err)
			}
		}
	}
}

func TestLongListsShareABudget(t *testing.T) {
	f := NewFleet()
	f.shared = sharedGrants - 2
	for n := range 2 {
		h := host(n + 1)
		h.Allow = make([]string, ownGrants)
		f.Note(h, false)
	}
	f.Note(host(3), false)
	if got := len(f.recent(0)); got != 2 {
		t.Errorf("%d offers are kept, want the first and the short one", got)
	}
	f.recent(keptFor + 1)
	if free := sharedGrants - f.shared; free != 2 {
		t.Errorf("%d grants are free after all offers expired, want 2", free)
	}
}

func TestUnchangedOfferDoesNotAllocate(t *testing.T) {
	f, h := NewFleet(), host(1)
	if n := testing.AllocsPerRun(10, func() { f.Note(h, false) }); n != 0 {
		t.Errorf("got %g allocations", n)
	}
}

func FuzzQuery(f *testing.F) {
	for _, query := range []string{"", "meter=263&memory=1&disk=5&stdin=1&setup=1&region=DE-BY", "meter=65536", "disk=-1", "region=", "memory=9&tensors=10&card=5&work=7&millis=1&tasks=2&runs=3"} {
		f.Add(query)
	}
	f.Fuzz(func(t *testing.T, query string) {
		values, _ := url.ParseQuery(query) // the server also uses the part that is valid
		needs, err := protocol.ParseNeeds(values)
		if err != nil {
			return
		}
		path, err := url.Parse(needs.Path("lab"))
		if err != nil {
			t.Fatal(err)
		}
		again, err := protocol.ParseNeeds(path.Query())
		if err != nil || !reflect.DeepEqual(again, needs) {
			t.Errorf("%+v became %+v, %v", needs, again, err)
		}
		fleet := NewFleet()
		fleet.Note(host(1), false)
		fleet.count("lab", &needs, 0)
	})
}

func BenchmarkFleet(b *testing.B) {
	const hosts = 100_000
	f := NewFleet()
	for n := range hosts {
		h := host(n + 1)
		h.Native[0] = fmt.Sprint("project-", n)
		f.Note(h, false)
	}
	h := host(1)
	for name, run := range map[string]func(){
		"note":   func() { f.Note(h, false) },
		"locked": func() { f.recent(0) },
		"count":  func() { f.count("lab", &image, 0) },
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				run()
			}
		})
	}
}
