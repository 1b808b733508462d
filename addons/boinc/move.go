package boinc

import (
	"fmt"
	"net/url"
	"slices"

	"github.com/sheafgrid/sheaf/addons/boinc/boincmove"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli/operate"
	"github.com/sheafgrid/sheaf/coordinator/admin"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
)

type moveCommand struct {
	Dir       string `arg:"" help:"The BOINC project's directory, with its config.xml." type:"path"`
	Dump      string `arg:"" help:"Its database, from mysqldump or mariadb-dump. May be compressed with gzip." type:"path"`
	Project   string `help:"The cluster's project that the volunteers will work for." placeholder:"NAME"`
	DryRun    bool   `help:"Only report what would move, and what would stay behind. Needs no cluster."`
	Undrained bool   `help:"Move even if some results still await their credit, which they then never get."`
	operate.Flags
}

func (c *moveCommand) Run(a *app) error {
	cluster, err := c.connect(a)
	if err != nil {
		return err
	}
	show, end := a.StatusLine()
	progress := func(step string, done, all int64) { show("%s: %d %%", step, 100*done/max(all, done, 1)) }
	m, err := boincmove.Read(a.Context, c.Dir, c.Dump, progress)
	end()
	if err != nil {
		return err
	}
	sayReport(a, m)
	existed := false
	if !c.DryRun {
		if m.Unsettled > 0 && !c.Undrained {
			return fmt.Errorf("%s would lose their credit; drain the old server first, or use --undrained", terminal.Plural(m.Unsettled, "result"))
		}
		parts := m.Parts(c.Project)
		for i := 0; i < len(parts) && !existed; i++ {
			progress("Importing", int64(i), int64(len(parts)))
			done, err := cluster.Call(a.Context, protocol.PurposeMoveBOINC, &parts[i])
			if err != nil {
				end()
				return err
			}
			existed = done.Existed
		}
		end()
		hadApps, err := c.publishApps(a, cluster, m)
		if err != nil {
			return fmt.Errorf("the accounts were imported, but the applications were not: %w", err)
		}
		existed = existed && hadApps
	}
	a.Print(struct {
		boincmove.Report
		Imported bool `json:"imported"`
		Existed  bool `json:"existed"`
	}{m.Report, !c.DryRun, existed})
	switch {
	case c.DryRun:
		a.Say("\nThis was a dry run, so nothing was imported.")
	case existed:
		a.Say("\nThe cluster already has all of this, so nothing was changed.")
	default:
		a.Say("\nImported into project %s. To let its clients run WebAssembly too, which comparisons need, sign a release:", c.Project)
		a.Say("\n    sheaf operator boinc enable --release DIR --key code_sign_private")
	}
	return nil
}

// publishApps has the cluster serve the project's applications, unless it already serves some, which may be newer.
func (c *moveCommand) publishApps(a *app, cluster *admin.Client, m *boincmove.Move) (existed bool, _ error) {
	served, err := Served(a.Context, cluster)
	if err != nil || len(m.Applications) == 0 || slices.Contains(served.Projects(), c.Project) {
		return true, err
	}
	_, err = publish(a, cluster, m.AddApps(served, c.Project), false)
	return false, err
}

// connect checks the operator's key and the project before the dump is read, which can take minutes.
func (c *moveCommand) connect(a *app) (*admin.Client, error) {
	if c.DryRun {
		return nil, nil
	}
	if c.Project == "" {
		return nil, terminal.Usagef("name the project that the volunteers will work for with --project, or use --dry-run")
	}
	cluster, err := c.Operator(a)
	if err != nil {
		return nil, err
	}
	if _, err := cluster.Members(a.Context); err != nil {
		return nil, err
	}
	projects, err := account.Get[[]protocol.ProjectView](a.Context, cluster.Account, protocol.PathProjects+"?project="+url.QueryEscape(c.Project))
	if err == nil && !slices.ContainsFunc(projects, func(p protocol.ProjectView) bool { return p.Name == c.Project }) {
		err = fmt.Errorf("there is no project named %q; its owner must create it first, with: sheaf project create", c.Project)
	}
	return cluster, err
}

func sayReport(a *app, r *boincmove.Move) {
	count := func(n int) string { return quantity.Grouped(uint64(n)) }
	a.Say("%s has %s, %s and %s, with %s cobblestones.", terminal.Printable(r.Name), terminal.Plural(r.Accounts, "account"),
		terminal.Plural(r.Teams, "team"), terminal.Plural(r.Hosts, "active computer"), quantity.Grouped(uint64(r.Credit+0.5)))
	a.Say("Its clients trust key %s and call these addresses:", r.Key)
	cli.SayPoints(a, r.Addresses)
	a.Say("")
	showApps(a, r.Applications)
	points := []string{"validators, work generators and trickle messages", "the project's web pages, preferences, countries, and blocks on computers", "teams' descriptions and founders; anyone can join any team"}
	points = append(points, r.LeftVersions...)
	for _, left := range r.Left {
		points = append(points, fmt.Sprintf("%s (%s)", left.What, count(left.Count)))
	}
	if r.LostCredit > 0 {
		points = append(points, fmt.Sprintf("%.0f cobblestones of the accounts that cannot be imported", r.LostCredit))
	}
	if r.Unsettled > 0 {
		points = append(points, fmt.Sprintf("the credit for results that are in progress or not yet validated (%s)", count(r.Unsettled)))
	}
	a.Say("Left behind:")
	cli.SayPoints(a, points)
	if r.Unencrypted {
		a.Say("\n%s", terminal.Fold("", "Clients use plain HTTP. Keep a web server that redirects "+terminal.Printable(r.Addresses[0])+" to HTTPS."))
	}
}
