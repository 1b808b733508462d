// Package fullnode joins the add-ons of a coordinator. Both sheaf coordinator and the laboratory use it, so tests run
// the same wiring as operators do.
package fullnode

import (
	"cmp"
	"fmt"

	"github.com/sheafgrid/sheaf/addons/backup/backupapi"
	"github.com/sheafgrid/sheaf/addons/boinc/gateway"
	"github.com/sheafgrid/sheaf/addons/certificates"
	"github.com/sheafgrid/sheaf/addons/commons/forecasts"
	"github.com/sheafgrid/sheaf/addons/commons/grids"
	"github.com/sheafgrid/sheaf/addons/commons/loans"
	"github.com/sheafgrid/sheaf/addons/commons/terms"
	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/addons/monitoring/exporter"
	"github.com/sheafgrid/sheaf/addons/site"
	"github.com/sheafgrid/sheaf/addons/site/content"
	"github.com/sheafgrid/sheaf/addons/site/download"
	"github.com/sheafgrid/sheaf/coordinator/addon"
	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/front"
	"github.com/sheafgrid/sheaf/coordinator/requests"
	"github.com/sheafgrid/sheaf/internal/pace"
)

// Addons is an addon.Set with the website, the BOINC gateway, lending, forecasts, carbon data, container images,
// backups, metrics and public certificates. The zero value is ready to use.
type Addons struct {
	Downloads   *download.Offer // the files that /give offers, if any; the caller closes them
	BOINC       *gateway.Config // if nil, BOINC clients are served only once the cluster has an application
	Power       []grids.Source  // without sources, jobs do not wait for clean power
	DialPartner loans.Dialer    // if nil, partners' logs are not read
}

// CheckFront implements addon.Set.
func (a Addons) CheckFront(cfg front.Config) error {
	if a.BOINC == nil {
		return nil
	}
	if err := gateway.CheckFront(cfg); err != nil {
		return fmt.Errorf("--boinc: %w", err)
	}
	return nil
}

// Certificates implements addon.Set.
func (Addons) Certificates(f *front.Front) (front.Source, error) { return certificates.Open(f) }

// Attach implements addon.Set.
func (a Addons) Attach(core addon.Core) addon.Hooks {
	lending := &loans.Server{Core: core}
	forecaster := &forecasts.Server{Core: core}
	monitor := exporter.New(core)
	website := site.New(site.Config{Core: core, Downloads: a.Downloads, Lending: lending.Lending, Waits: forecaster.Waits, SeesDetails: monitor.SeesDetails})

	cfg := *cmp.Or(a.BOINC, &gateway.Config{OnDemand: true})
	cfg.Core, cfg.SendPage = core, website.SendPage
	cfg.API = website.AdmitTabs(core.API)
	boinc := gateway.New(cfg)
	website.BOINC = boinc
	commands := []requests.Preparers{content.Preparers(core), terms.Preparers(core), boinc.Preparers()}

	hooks := addon.Hooks{
		Routes:  []answer.Routes{website.Routes(), lending.Routes(), forecaster.Routes(), boinc.APIRoutes(), backupapi.Routes(core)},
		NoPage:  website.NoPage(),
		Gateway: boinc,
		Monitor: monitor,
		Wrap:    gateway.AcceptDoubleSlashes,
		Checks:  requests.Checks{Commands: commands, Image: decodeImage, BOINC: boinc.CheckApplication, BOINCJob: boinc.CheckJob},
		Run:     []pace.Loop{website.Run},
	}
	if len(a.Power) > 0 {
		feeds := grids.New(a.Power, core.Dir, core.Logger)
		hooks.Grids, hooks.Run = feeds.Grids, append(hooks.Run, feeds.Run)
	}
	if a.DialPartner != nil {
		watcher := loans.Watcher{Node: core.Node, LogKey: core.Log.Key, Dial: a.DialPartner, Logger: core.Logger}
		hooks.Lead = append(hooks.Lead, watcher.Run)
	}
	return hooks
}

func decodeImage(manifest []byte) (requests.Image, error) { return image.Decode(manifest) }
