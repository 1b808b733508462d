package batch

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/machine"
)

// environment looks up a variable, like os.Getenv.
type environment func(name string) string

// number returns a variable's value, or 0 if it is not a plausible count.
func (env environment) number(name string) int {
	n, err := strconv.ParseUint(env(name), 10, 31)
	if err != nil {
		return 0
	}
	return int(n)
}

// slurmShare narrows the limits that the system enforces to what Slurm gave this process. A batch script has all of the
// job's resources on its node. The tasks that srun starts there divide them.
func slurmShare(env environment, system machine.Limits) machine.Limits {
	node, perTask := env.number("SLURM_NODEID"), env.number("SLURM_CPUS_PER_TASK")
	tasks := countForNode(env("SLURM_STEP_TASKS_PER_NODE"), node)
	if cmp.Or(env("SLURM_STEP_ID"), env("SLURM_STEPID")) != "" {
		tasks = cmp.Or(tasks, countForNode(env("SLURM_TASKS_PER_NODE"), node), 1)
	}
	inStep := tasks > 0
	tasks = max(tasks, 1)

	onNode := cmp.Or(env.number("SLURM_CPUS_ON_NODE"), countForNode(env("SLURM_JOB_CPUS_PER_NODE"), node), perTask*tasks, system.Cores)
	cores := onNode / tasks
	if env.number("SLURM_LOCALID") < onNode%tasks {
		cores++
	}
	if inStep && perTask > 0 {
		cores = min(cores, perTask)
	}

	memory := system.Memory
	given := cmp.Or(uint64(env.number("SLURM_MEM_PER_NODE")), uint64(env.number("SLURM_MEM_PER_CPU"))*uint64(min(onNode, max(cores, 1)*tasks))) << 20
	switch {
	case given > 0:
		memory = min(given, cmp.Or(memory, given))
	case env("SLURM_MEM_PER_NODE") != "0" && onNode < system.Cores: // --mem=0 asks for all of it
		memory = memory / uint64(system.Cores) * uint64(onNode) // Slurm does not manage memory here
	}
	return machine.Limits{Cores: max(min(cores, system.Cores), 1), Memory: memory / uint64(tasks)}
}

// countForNode returns a node's entry in a list such as "4(x2),1", or 0 if there is none.
func countForNode(list string, node int) int {
	for item := range strings.SplitSeq(list, ",") {
		value, repeat, _ := strings.Cut(strings.TrimSuffix(item, ")"), "(x")
		count, err1 := strconv.ParseUint(value, 10, 16)
		nodes, err2 := strconv.ParseUint(cmp.Or(repeat, "1"), 10, 31)
		if err1 != nil || err2 != nil {
			return 0
		}
		node -= int(nodes)
		if node < 0 {
			return int(count)
		}
	}
	return 0
}

const squeueTimeout = 10 * time.Second

// slurmEnd returns when Slurm will end this job. The time is zero outside Slurm, and for a job without a limit.
func slurmEnd(ctx context.Context, env environment) (time.Time, error) {
	seconds, err := strconv.ParseUint(env("SLURM_JOB_END_TIME"), 10, 33) // since Slurm 23.02
	if err == nil && seconds > 0 {
		return time.Unix(int64(seconds), 0), nil
	}
	job := cmp.Or(env("SLURM_JOB_ID"), env("SLURM_JOBID"))
	if job == "" {
		return time.Time{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, squeueTimeout)
	defer cancel()
	// Unlike the end time, the time left depends on neither the time zone nor SLURM_TIME_FORMAT.
	cmd := exec.CommandContext(ctx, "squeue", "--noheader", "--jobs="+job, "--format=%A %L")
	cmd.WaitDelay = time.Second
	asked := time.Now()
	out, err := cmd.Output()
	if err != nil {
		return time.Time{}, fmt.Errorf("squeue: %w", cmp.Or(ctx.Err(), err))
	}
	return parseSqueue(string(out), job, asked)
}

// parseSqueue finds a job's end in lines of the form "ID [[DAYS-]HOURS:]MINUTES:SECONDS". For one job of each array,
// squeue lists the whole array.
func parseSqueue(out, job string, now time.Time) (time.Time, error) {
	for line := range strings.Lines(out) {
		left, found := strings.CutPrefix(strings.TrimSpace(line), job+" ")
		if !found {
			continue
		}
		switch left {
		case "UNLIMITED", "NOT_SET":
			return time.Time{}, nil
		case "INVALID": // the limit has passed
			return now, nil
		}
		units := []time.Duration{time.Second, time.Minute, time.Hour, 24 * time.Hour}
		parts := strings.Split(strings.Replace(left, "-", ":", 1), ":")
		for i, part := range parts {
			n, err := strconv.ParseUint(part, 10, 16)
			if err != nil || len(parts) < 2 || len(parts) > len(units) {
				return time.Time{}, fmt.Errorf("squeue printed %.40q as the time left", left)
			}
			now = now.Add(time.Duration(n) * units[len(parts)-1-i])
		}
		return now, nil
	}
	return time.Time{}, fmt.Errorf("squeue does not list job %.40s", job)
}
