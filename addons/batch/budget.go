package batch

import (
	"cmp"
	"fmt"

	"github.com/sheafgrid/sheaf/addons/desktop/machine"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

const (
	clientMemory    = 64 << 20 // reserved for the client itself
	leastTaskMemory = 16 << 20
)

// budget divides an allocation among the client, its files and its tasks. It returns the part for one cluster's tasks,
// and fits the rules to it. Rules without a limit on cores or memory get all there is. Clusters get fixed, equal parts of
// the memory, because a task keeps its memory when its core goes to another cluster.
func budget(given machine.Limits, files medium, rules *plan.Rules) (plan.Machine, error) {
	rules.Cores = min(cmp.Or(rules.Cores, given.Cores), given.Cores)
	if given.Memory == 0 {
		rules.Memory = cmp.Or(rules.Memory, plan.UsualMemory)
		return plan.Machine{Cores: given.Cores}, nil
	}
	reserved := uint64(clientMemory)
	if files == inMemory {
		rules.Disk = cmp.Or(rules.Disk, min(given.Memory/4, plan.DefaultDisk))
		reserved += rules.Disk
	}
	clusters := uint64(1 + len(rules.Clusters))
	if need := reserved + clusters*(client.ProcessMemory+leastTaskMemory); given.Memory < need {
		return plan.Machine{}, fmt.Errorf("this allocation has %s of memory, but the client needs at least %s; ask for more, ideally 1 GiB per core",
			quantity.BytesText(given.Memory), quantity.BytesText(need))
	}
	forTasks := (given.Memory - reserved) / clusters
	rules.Memory = min(cmp.Or(rules.Memory, task.MaxMemory), (forTasks-client.ProcessMemory)>>20<<20)
	return plan.Machine{Cores: given.Cores, Memory: forTasks, Divided: true}, nil
}
