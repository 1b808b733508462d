package supervise

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	"github.com/sheafgrid/sheaf/lab/wine"
)

func TestLaunchLeavesTheJobIfItMay(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	program, err := os.Executable()
	check(err)
	job, err := windows.CreateJobObject(nil, nil)
	check(err)
	defer windows.CloseHandle(job)
	check(windows.AssignProcessToJobObject(job, windows.CurrentProcess()))
	for _, c := range []struct{ flags, members uint32 }{{windows.JOB_OBJECT_LIMIT_BREAKAWAY_OK, 1}, {0, 2}} {
		var limits windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION
		limits.BasicLimitInformation.LimitFlags = c.flags
		_, err = windows.SetInformationJobObject(job, windows.JobObjectExtendedLimitInformation, uintptr(unsafe.Pointer(&limits)), uint32(unsafe.Sizeof(limits)))
		check(err)
		check(detach(program, "-test.run=^$"))
		var used struct { // JOBOBJECT_BASIC_ACCOUNTING_INFORMATION
			_              [4]int64
			_, total, _, _ uint32
		}
		check(windows.QueryInformationJobObject(job, windows.JobObjectBasicAccountingInformation, uintptr(unsafe.Pointer(&used)), uint32(unsafe.Sizeof(used)), nil))
		if min(used.total, 2) != c.members { // a console host may join too
			t.Errorf("with the limits %#x, the job has had %d processes", c.flags, used.total)
		}
	}
}

func TestAScannedStopRequestDoesNotStopTheNextClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		if err := mark(dir, stopName); err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(20*time.Second, wine.Scan(t, filepath.Join(dir, stopName), wine.ShareReading))
		s, err := Client{Dir: dir}.Claim(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer s.release()
		if s.dismissed() {
			t.Error("the old request still counts")
		}
	})
}
