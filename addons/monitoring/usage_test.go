package monitoring

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestUsageIsGroupedAndStaysText(t *testing.T) {
	all := []protocol.Usage{
		{Month: "2026-11", Account: task.Key{1}, Name: "=cmd|' /c calc'!A0", Project: "a", Jobs: 1, Disk: 10},
		{Month: "2026-12", Account: task.Key{1}, Name: "=cmd|' /c calc'!A0", Project: "b", Jobs: 2, Work: 5, Transfer: 7},
		{Month: "2026-12", Account: task.Key{2}, Name: "Ada; Bo", Project: "c", Jobs: 1, Disk: 20, Unmeasured: 1},
	}
	c, got := &UsageCommand{By: []string{"account"}}, &strings.Builder{}
	want := fmt.Sprintf("account,account_name,jobs,disk_bytes,work_credits,transfer_bytes,unmeasured_jobs\n%s,\"Ada; Bo\",1,20,0,0,1\n%s,'=cmd|' /c calc'!A0,3,10,5,7,0\n", task.Key{2}, task.Key{1})
	if err := c.writeCSV(got, c.group(all)); err != nil || got.String() != want {
		t.Errorf("got %v and\n%swant\n%s", err, got, want)
	}
}
