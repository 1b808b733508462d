package batch

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os/signal"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop"
	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/machine"
	"github.com/sheafgrid/sheaf/addons/desktop/manage"
	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

// Command is "sheaf client run" with the flags of batch mode added.
type Command struct {
	desktop.RunCommand
	batchFlags `group:"Batch mode:"`
}

type batchFlags struct {
	Batch           bool           `help:"Run in an allocation of Slurm or Kubernetes: use all its cores and memory, work in a temporary directory (under --data, if given), and retire the host at the end."`
	Until           *string        `help:"When to exit: a duration (90m), a time of day (17:30) or a timestamp. Default: when the Slurm job ends." placeholder:"TIME"`
	IdleExit        *time.Duration `help:"Exit after this long without work, or 0 for never. Default: 20m." placeholder:"TIME" rare:""`
	SharedCache     string         `help:"Directory in which your nodes share downloads, or off. Default: sheaf/batch in your cache directory." placeholder:"DIR" rare:""`
	SharedCacheSize *cli.Size      `help:"Size limit of the shared cache. Default: 10GiB." placeholder:"SIZE" rare:""`
	Set             []string       `help:"Set cache (the URL of a mirror), region, disk_mib or cpu_percent, as sheaf client set does." sep:"none" placeholder:"NAME=VALUE" rare:""`
	Rules           string         `help:"Take the allowed projects and further clusters from an ordinary client's rules.yaml." type:"path" placeholder:"FILE" rare:""`
}

// batchSettings are the settings that apply in an allocation and have no flag of their own.
var batchSettings = []string{"cache", "region", "disk_mib", "cpu_percent"}

// Run runs a batch client if --batch is given, and an ordinary client otherwise.
func (c *Command) Run(a *terminal.Terminal, lab desktop.Lab) error {
	switch {
	case c.Batch:
		return c.runBatch(a)
	case !reflect.ValueOf(c.batchFlags).IsZero():
		return terminal.Usagef("--until, --idle-exit and the other flags of batch mode need --batch; to configure an ordinary client, use: sheaf client set")
	}
	return c.RunCommand.Run(a, lab)
}

func (c *Command) runBatch(a *terminal.Terminal) error {
	ctx, stop := signal.NotifyContext(a.Context, stopSignals...)
	defer stop()
	terminal.OutliveReaders()
	a.IgnoreWriteErrors()
	a.Rewrite = nil // --data is not a client's directory here
	cfg, err := c.batchConfig()
	if err != nil {
		return terminal.WithExit(err, terminal.ExitUsage)
	}
	var summary *Summary
	desktop.LogEvents(a, c.Verbose, func(log *slog.Logger, observe func(client.Event)) {
		cfg.Client.Logger, cfg.Client.Observe = log, observe
		cfg.Say = func(text string) { observe(client.Event{Kind: client.EventMachine, Text: text}) }
		summary, err = Run(ctx, cfg)
	})
	if errors.Is(err, client.ErrBadConfig) {
		return terminal.WithExit(err, terminal.ExitUsage)
	}
	if summary != nil {
		a.Print(struct {
			Event string `json:"event"`
			*Summary
		}{"summary", summary})
		a.Say("%s", strings.Join(summary.Lines(), "\n"))
	}
	return err
}

// batchConfig checks the flags, so that a mistake ends the allocation at once.
func (c *Command) batchConfig() (cfg Config, err error) {
	switch {
	case c.Setup || c.RefereeFor != "" || c.GPU || c.Machine != "" || c.Day != 0 || c.Lie != 0:
		return cfg, errors.New("--batch cannot be combined with --setup, --referee-for, --gpu or --machine")
	case len(c.Join) == 0:
		return cfg, errors.New("a batch client remembers nothing between runs; specify the cluster with --join URL")
	case c.IdleExit != nil && *c.IdleExit < 0:
		return cfg, fmt.Errorf("--idle-exit %s: expected a duration such as 20m, or 0 for never", c.IdleExit)
	}
	atPartners, err := c.takePartnerProjects()
	if err != nil {
		return cfg, err
	}
	if err := c.CheckFlags(); err != nil {
		return cfg, err
	}
	link, err := manage.Connect(c.Target()) // only checks the addresses
	if err != nil {
		return cfg, err
	}
	link.Close()

	cfg = Config{Parent: c.Data, IdleExit: 20 * time.Minute, CacheDir: c.SharedCache, CacheSize: 10 << 30}
	if c.Rules != "" {
		cfg.RulesDir = filepath.Dir(c.Rules)
	}
	if c.Until != nil {
		cfg.Until, err = parseUntil(*c.Until, time.Now())
		if err != nil {
			return cfg, fmt.Errorf("--until %.40q: %w", *c.Until, err)
		}
	}
	if c.IdleExit != nil {
		cfg.IdleExit = *c.IdleExit
	}
	if c.SharedCacheSize != nil {
		cfg.CacheSize = int64(min(*c.SharedCacheSize, math.MaxInt64))
	}
	switch {
	case c.SharedCache == "off" || cfg.CacheSize == 0:
		cfg.CacheDir = ""
	case c.SharedCache == "" && userdir.Cache() != "":
		cfg.CacheDir = filepath.Join(userdir.Cache(), "batch")
	}
	own, err := c.batchRules(atPartners)
	cfg.Client = c.ClientConfig(own)
	return cfg, err
}

// takePartnerProjects removes each PROJECT@ADDRESS from --allow, and returns them as choices about partners.
func (c *Command) takePartnerProjects() ([]plan.PartnerChoice, error) {
	var home []string
	var r plan.Rules
	for _, name := range c.Allow {
		project, address, found := strings.Cut(name, "@")
		switch {
		case !found:
			home = append(home, name)
		case !strings.ContainsAny(address, ".:"):
			return nil, fmt.Errorf("--allow %.80q: a batch client needs the partner's address, as in primes@other.example:7710", name)
		default:
			r.Partners.Choices = append(r.Partners.Choices, plan.PartnerChoice{Address: control.PartnerAddress(address), Allow: []string{project}})
		}
	}
	c.Allow = home
	return r.Partners.Choices, r.Validate()
}

// batchRules combines --rules with the other flags. The file's limits and conditions describe another machine.
func (c *Command) batchRules(atPartners []plan.PartnerChoice) (r plan.Rules, err error) {
	if c.Rules != "" {
		r, err = rules.Load(c.Rules, machine.ForTasks(0))
		if err != nil {
			return r, fmt.Errorf("--rules: %w", err)
		}
		r.Cores, r.Memory, r.Share, r.Disk, r.When = 0, 0, 0, 0, plan.Conditions{}
		r.Paused, r.Finishing, r.Left = false, false, false
	}
	if len(c.Allow) > 0 {
		r.Native = nil // --allow replaces all of the file's permissions
	}
	c.ApplyFlags(&r)
	for _, setting := range c.Set {
		name, value, found := strings.Cut(setting, "=")
		if !found || !slices.Contains(batchSettings, name) {
			return r, fmt.Errorf("--set %.40q: expected NAME=VALUE, where NAME is one of %s", setting, strings.Join(batchSettings, ", "))
		}
		if err := settings.Choose(&r, name, value); err != nil {
			return r, fmt.Errorf("--set %w", err)
		}
	}
	if len(atPartners) > 0 && !r.Partners.On {
		return r, errors.New("--allow names a partner's project, but partners are off; add --partners")
	}
	r.Partners.Choices = append(r.Partners.Choices, atPartners...)
	if !r.AllowAll && len(r.Allow)+len(atPartners) == 0 {
		return r, errors.New("no project is allowed, so the allocation would sit idle; add --allow PROJECT or --allow all")
	}
	return r, nil
}
