package coordinatortest_test

import (
	"encoding/binary"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/lab/imagetest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// executable has the headers of a program for Linux on amd64, and nothing in it.
func executable() []byte {
	b := make([]byte, 64+56)
	copy(b, "\x7fELF\x02\x01\x01")
	le := binary.LittleEndian
	le.PutUint16(b[16:], 2)
	le.PutUint16(b[18:], 62)
	le.PutUint64(b[24:], 0x400078)
	le.PutUint64(b[32:], 64)
	le.PutUint16(b[54:], 56)
	le.PutUint16(b[56:], 1)
	le.PutUint32(b[64:], 1)
	le.PutUint64(b[64+32:], uint64(len(b)))
	return b
}

// A native program gives other bytes on another kind of processor. Two of one kind
// compute it, an odd machine and one that does not allow it get nothing, and nobody
// is found wrong.
func TestNativeProgramIsComputedByMachinesThatAreAlike(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		p := c.NewPublisher(1, executable())
		s := spec(t, 40, 2)
		s.Program, s.Meter = task.Sum(executable()), task.MeterLinuxAMD64
		id := p.Submit(s)
		machine := func(n int, cpu string, allowed ...string) *coordinatortest.Host {
			h := c.NewHost(n, func(k *task.Task) (task.Exit, map[string]string) {
				exit, outputs := honest(k)
				outputs["stdout"] += "as computed by " + cpu
				return exit, outputs
			})
			h.Facts.CPU, h.Native = cpu, allowed
			h.Contact(0) // says so
			return h
		}
		odd, shut := machine(1, "amd64-v2 HygonGenuine", p.Project), machine(2, "amd64-v3 GenuineIntel")
		if r := odd.Contact(4); len(r.Attempts) > 0 || r.Reason != task.ReasonClass {
			t.Errorf("one odd machine got %d tasks because %q", len(r.Attempts), r.Reason)
		}
		if r := shut.Contact(4); len(r.Attempts) > 0 || r.Reason != task.ReasonNative {
			t.Errorf("a machine that allows no native program got %d tasks because %q", len(r.Attempts), r.Reason)
		}
		if got := c.Job(id).WaitsFor; !strings.Contains(got, "no class has more than 1") {
			t.Errorf("the job waits for %q", got)
		}
		hosts := []*coordinatortest.Host{odd, shut, machine(3, "amd64-v3 GenuineIntel", p.Project), machine(4, "amd64-v3 GenuineIntel", p.Project)}
		v := work(t, c, id, hosts, nil)
		if v.State != "done" || v.Levels[0].Failed != 0 || v.Progress.Wrong != 0 || v.Progress.Attempts != 80 {
			t.Errorf("the job ended as %+v with %+v", v, v.Progress)
		}
		if len(odd.Acked)+len(shut.Acked) != 0 {
			t.Error("a result came from a machine that should have had nothing")
		}
		var page protocol.AttemptPage
		c.GetJSON(protocol.AttemptsPath(id, 0, 0, protocol.MaxPage), &page)
		for i := 0; i+1 < len(page.Attempts); i += 2 {
			if a, b := page.Attempts[i], page.Attempts[i+1]; a.Index != b.Index || a.Credit != b.Credit || a.Credit == 0 {
				t.Errorf("task %d was credited with %d and %d", a.Index, a.Credit, b.Credit)
			}
		}
		c.Check()
	})
}

// An image goes to machines that have room for it, and only with the layers that its manifest names.
func TestImageIsComputedWhereThereIsRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		layer := imagetest.Tar(imagetest.File("a", "b"))
		m := imagetest.Manifest("amd64", layer)
		p := c.NewPublisher(1, m.Encode())
		s := spec(t, 10, 2)
		s.Program, s.Meter, s.Args, s.Image = task.Sum(m.Encode()), m.Meter(), []string{"true"}, m.Needs()
		refused := func(says string) {
			t.Helper()
			r := p.Send(p.Envelope(protocol.PurposeSubmit, protocol.Submit{Project: p.Project, Spec: protocol.EncodeSpec(s)}))
			if err := r.Error; err == nil || !strings.Contains(err.Error(), says) {
				t.Errorf("got %v, want %q", err, says)
			}
		}
		refused("a layer of the image")
		if err := p.Upload(protocol.PathBlobs, layer); err != nil {
			t.Fatal(err)
		}
		s.Image.Disk = 1
		refused("layers do not match the image manifest")
		s.Image = m.Needs()
		id := p.Submit(s)
		machine := func(n int, room uint64) *coordinatortest.Host {
			h := c.NewHost(n, honest)
			h.Facts.CPU, h.Native, h.ImageRoom = "amd64-v3", []string{p.Project}, room
			return h
		}
		for n, room := range []uint64{0, 1 << 20} {
			if r := machine(n+1, room).Contact(4); len(r.Attempts) > 0 || r.Reason != task.ReasonImage {
				t.Errorf("a machine with room for %d bytes got %d tasks because %q", room, len(r.Attempts), r.Reason)
			}
		}
		if v := work(t, c, id, []*coordinatortest.Host{machine(3, 2<<20), machine(4, 2<<20)}, nil); v.State != "done" {
			t.Errorf("the job ended as %+v", v)
		}
	})
}
