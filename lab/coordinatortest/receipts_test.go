package coordinatortest_test

import (
	"testing"
	"testing/synctest"

	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// reportUnsent has a host take a task, and report an output that it has not uploaded.
func reportUnsent(c *coordinatortest.Cluster, n int, output []byte) protocol.Ack {
	h := c.NewHost(n, nil)
	a := h.Contact(1).Attempts[0]
	list := task.OutputList{{Name: task.OutputStdout, Size: int64(len(output)), Digest: task.Sum(output)}}
	report := protocol.Report{Attempt: a.ID, Task: a.Task.Sum(), Work: 5_000_000, Outputs: list.Encode()}
	return h.Send(h.Envelope(protocol.PurposeExchange, protocol.Exchange{Reports: []protocol.Report{report}})).Exchange.Acks[0]
}

func TestAHostCannotReportWhatAnotherHasUploaded(t *testing.T) {
	onDisksAndInABucket(t, func(t *testing.T, c *coordinatortest.Cluster) {
		p := c.NewPublisher(1, program(t))
		j := newBulkyJob(t, c, p, 1).finish(t, c)
		s := spec(t, 1, 2)
		s.Limits.Output = 1 << 20
		p.Submit(s)
		j.host.Contact(1)
		j.host.Contact(0)
		if ack := reportUnsent(c, 2, j.output); ack != protocol.AckRefused || len(j.host.Acked) != 2 {
			t.Errorf("the output of the task's first result got %v, and the honest host has %d results", ack, len(j.host.Acked))
		}
		newBulkyJob(t, c, p, 3)
		if ack := reportUnsent(c, 4, j.output); ack != protocol.AckRefused {
			t.Errorf("the output of another job got %v", ack)
		}
	})
}

// Nodes of the last release store no receipts for such a job, and may take uploads until the upgrade ends.
func TestAnUploadWithoutAReceiptSurvivesTheUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.NewAt(t, 1, 4)
		defer c.Stop()
		j := newBulkyJob(t, c, c.NewPublisher(1, program(t)), 1)
		c.Nodes[0].PutBack(j.output)
		if ack := reportUnsent(c, 2, j.output); ack != protocol.AckAccepted {
			t.Errorf("got %v", ack)
		}
	})
}
