package trials

import (
	"fmt"
	"time"

	"github.com/sheafgrid/sheaf/lab/boinchost"
	"github.com/sheafgrid/sheaf/task"
)

// boincProject is a cluster of three that can serve BOINC's clients.
type boincProject struct{ *cluster }

// newBOINCProject starts coordinators, which serve this program to BOINC clients if enabled is set.
func (t *trial) newBOINCProject(enabled bool) boincProject {
	t.Say("Starting three coordinators")
	p := boincProject{t.newCluster(0)}
	p.HTTP.Timeout = time.Minute // the stories run beside other work
	var flags []string
	if enabled {
		p.sheaf("operator", "boinc", "sign", "signed", "--key", "boinc.key")
		flags = p.flags()
	}
	must(p.AddCoordinators(t.Context, 3, flags...))
	return p
}

func (p boincProject) flags() []string {
	return []string{"--boinc", "--boinc-application", p.path("signed")}
}

// address is what volunteers type.
func (p boincProject) address() string { return p.Coordinators[0].URL + "/" }

// account creates a BOINC account, and returns its key.
func (p boincProject) account(name string) string {
	return get(boinchost.Account(p.Context, p.Cluster, name))
}

// submitPrimes submits a job of the example primes: so many tasks of so many numbers.
func (p boincProject) submitPrimes(tasks, numbers uint64, replicate int, work string) task.JobID {
	check := fmt.Sprintf("replicate: %d, max_attempts: 50", replicate)
	return p.submit(primesJob+"name: primes\n", tasks*numbers, numbers, check, "work: "+work+", memory: 16MiB, output: 1KiB, wall: 30m, deadline: 1d")
}
