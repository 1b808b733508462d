package account

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// Reach says how many of a cluster's machines may run a job.
type Reach struct {
	protocol.ReachView
	Needed int    `json:"accounts_needed"` // to check a result
	Enough bool   `json:"enough"`          // the able machines are known to suffice for the checks
	Link   string `json:"link"`            // the page that tells volunteers how to help

	project  string
	needs    protocol.Needs
	checkers int // accounts that can check each other's results

	needsSites bool // only a trusted site's machines make up the quorum
}

// Reach asks how many machines may run a project's jobs, which are usually the steps of a chain. If the jobs or their
// reductions have different needs, it describes the one that is hardest to run. The count is only advice, so Reach
// returns nil if the cluster refuses, or does not answer promptly.
func (a *Account) Reach(ctx context.Context, project string, jobs ...*task.JobSpec) *Reach {
	ctx, cancel := context.WithTimeout(ctx, SlowAnswer)
	defer cancel()
	key := a.Key
	if key == nil { // ask as any newcomer would
		_, key, _ = ed25519.GenerateKey(nil) // the system's source of randomness does not fail
	}
	var hardest *Reach
	answers := map[string]protocol.ReachView{}
	for _, job := range jobs {
		if job.Private.Restricted() { // the cluster counts all machines
			return nil
		}
		for level := uint8(0); level == 0 || level == 1 && job.Reduce != nil; level++ {
			needs := protocol.NeedsOf(job, level)
			if m := &needs.Model; m.Work > 0 && len(jobs) == 1 {
				m.Tasks = job.Count(0)
				m.Runs = uint64(math.Ceil(float64(m.Tasks) * publisher.Executions(job.Check, task.MaxTasks))) // all hosts start as experienced
			}
			path := needs.Path(project)
			if _, asked := answers[path]; !asked {
				var view protocol.ReachView
				err := a.Remote.GetSignedJSON(ctx, path, &view, key)
				if err != nil {
					return nil
				}
				answers[path] = view
			}
			r := reachOf(project, job, level, answers[path])
			if hardest == nil || cmp.Or(r.shortfall()-hardest.shortfall(), hardest.Able-r.Able) > 0 {
				r.Link, hardest = a.projectLink(project, r.native()), r
			}
		}
	}
	return hardest
}

func reachOf(project string, job *task.JobSpec, level uint8, view protocol.ReachView) *Reach {
	check := job.CheckOf(level)
	r := &Reach{ReachView: view, Needed: check.Quorum(), project: project, needs: protocol.NeedsOf(job, level), checkers: view.Alike}
	replicated := check.Bound == 0 && (job.Prove == nil || level > 0)
	if !replicated {
		r.Needed = 2
	}
	pooled := r.needs.Meter == task.MeterPinnedAMD64 && replicated // all CPU classes check each other
	withSites := view.AlikeWithSites
	if pooled || job.Compare != nil {
		r.checkers, withSites = view.Accounts, view.WithSites
	}
	r.needsSites = r.checkers < r.Needed && withSites >= r.Needed && job.Prove == nil && job.Compare == nil
	if check.TrustedSites {
		r.checkers = max(r.checkers, withSites)
	}
	r.Enough = r.shortfall() == 0 && !r.AtMost
	return r
}

// projectLink prefers the address that the cluster advertises, since the publisher's own may be a tunnel.
func (a *Account) projectLink(project string, native bool) string {
	var urls []string
	for _, m := range a.Remote.Members() {
		urls = append(urls, m.URL)
	}
	site, _, _ := strings.Cut(cmp.Or(slices.Concat(urls, a.Config.Servers)...), "#") // browsers do not check a fingerprint
	link := terminal.Printable(strings.TrimRight(site, "/")) + "/projects/" + project
	if native {
		link += "#native"
	}
	return link
}

func (r *Reach) native() bool { return task.PlatformOf(r.needs.Meter).Native() }

// shortfall returns how many more accounts the checks need.
func (r *Reach) shortfall() int { return max(r.Needed-r.checkers, 0) }

// TooFew reports whether the job will have to wait for more volunteers, even if all uncounted machines may run it.
func (r *Reach) TooFew() bool { return r.shortfall() > r.Unknown }

// TooSmall returns an error if the cluster has machines, but none of them could hold a model. r may be nil.
func (r *Reach) TooSmall() error {
	if r == nil || r.Unable.Memory+r.Unable.Disk == 0 || r.Unable.Memory+r.Unable.Disk+r.Unable.Client < r.Machines {
		return nil
	}
	return fmt.Errorf("the model fits none of the cluster's recently seen machines:\n%s\nUse a smaller model, or add --yes to wait for larger machines, or for graphics cards that are resting now", strings.Join(r.obstacles(), "\n"))
}

// forecast returns a line that says how long a model's tasks take, if that is known.
func (r *Reach) forecast() string {
	if r.Seconds == 0 || !r.Enough {
		return ""
	}
	var on []string
	if r.Cards > 0 {
		on = append(on, terminal.Plural(r.Cards, "graphics card"))
	}
	if r.Cores > 0 {
		on = append(on, terminal.Plural(r.Cores, "CPU core"))
	}
	return fmt.Sprintf("\nOn %s, the job takes about %s, not counting downloads and other jobs.", strings.Join(on, " and "), terminal.MillisText(uint64(r.Seconds)*1000))
}

// Text describes the reach in a few lines, or in one if all is well.
func (r *Reach) Text() string {
	lines := []string{r.summary()}
	if r.Enough && r.Able == r.Machines && !r.needsSites {
		return lines[0] + " That is enough for its checks." + r.forecast()
	}
	lines = append(lines, r.obstacles()...)
	if r.AtMost {
		lines = append(lines, "Some may be outside the required regions: for privacy, small regions are not counted separately.")
	}
	lines = append(lines, r.verdict())
	if !r.Enough || r.Unable.Consent > 0 {
		lines = append(lines, "Once the job is submitted, invite volunteers with this link: "+r.Link)
	}
	return strings.Join(lines, "\n") + r.forecast()
}

func (r *Reach) summary() string {
	if r.Machines == 0 {
		return "The cluster has not seen any machines recently."
	}
	text := fmt.Sprintf("%d of %s may run this job", r.Able, terminal.Plural(r.Machines, "recently seen machine"))
	if r.AtMost {
		text = "At most " + text
	}
	if r.Able > 0 {
		text += " (" + terminal.Plural(r.Accounts, "account") + ")"
	}
	return text + "."
}

// obstacles returns a line for each reason why some machines cannot run the job.
func (r *Reach) obstacles() (lines []string) {
	add := func(machines int, singular, plural, rest string) {
		if machines > 0 {
			lines = append(lines, "  "+terminal.Count(machines, singular, plural)+" "+rest)
		}
	}
	permission := "project " + r.project
	if r.native() {
		permission = "native programs from " + permission
	}
	upgrade := "a newer version of Sheaf"
	if task.IsImage2(r.needs.Meter) {
		upgrade += ", or a system setting that sheaf client doctor explains"
	}
	moreMemory, diskUse := "limits.scratch", "the image and inputs, or cannot run images"
	if task.UsesTensors(r.needs.Meter) {
		moreMemory, diskUse = "limits.tensors", "the inputs"
	}
	add(r.Unable.Consent, "does", "do", "not allow "+permission)
	add(r.Unable.System, "does", "do", "not run Linux on "+task.PlatformOf(r.needs.Meter).Arch)
	add(r.Unable.CPU, "has", "have", "a CPU below x86-64 level 3 (AVX2)")
	add(r.Unable.Client, "needs", "need", upgrade)
	add(r.Unable.Memory, "offers", "offer", "less than "+quantity.BytesText(r.needs.Memory)+" of memory per task (limits.memory, plus any "+moreMemory+")")
	add(r.Unable.Cores, "offers", "offer", fmt.Sprintf("fewer than %d cores (limits.cores)", r.needs.Cores))
	add(r.Unable.Disk, "lacks", "lack", quantity.BytesText(r.needs.Disk)+" of disk space for "+diskUse)
	add(r.Unable.Speed, "is", "are", "too slow for tasks of this size (chunksize, limits.wall)")
	add(r.Unable.Region, "is", "are", "outside the required regions (regions.require)")
	add(r.Unknown, "has", "have", "not reported to the cluster's current leader yet")
	return lines
}

// verdict says whether the machines suffice for the job's checks.
func (r *Reach) verdict() string {
	needs := "Each task needs " + terminal.Plural(r.Needed, "account")
	switch {
	case r.needsSites && r.shortfall() == 0:
		return "A trusted site's machines can confirm each other, as this job allows."
	case r.needsSites:
		return needs + ", so the job will wait for more volunteers. To let a trusted site's machines confirm each other instead, submit it with --trusted-sites or check.trusted_sites."
	case r.Enough:
		return needs + ", so there are enough machines."
	case !r.TooFew():
		return needs + ", so the job may have to wait for more volunteers."
	case r.Accounts >= r.Needed:
		return fmt.Sprintf("%s with the same CPU class, but no class has more than %d. The job will wait for more volunteers; to let different classes check each other, set compare in the job file.", needs, r.Alike)
	}
	return needs + ", so the job will wait for more volunteers."
}
