package site

import (
	"log/slog"

	"github.com/sheafgrid/sheaf/addons/site/download"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

// Flags are the flags of sheaf coordinator that configure the site.
type Flags struct {
	Release string `help:"Release directory whose programs and packages are offered on the /give page, or off to offer nothing. Default: offer this program." placeholder:"DIR" rare:""`
}

// Downloads returns the programs that the node offers to new volunteers, or nil.
func (f Flags) Downloads(log *slog.Logger) (*download.Offer, error) {
	switch f.Release {
	case "off":
		return nil, nil
	case "":
		offer, err := download.Running()
		if err != nil {
			log.Warn("cannot read this executable, so the /give page offers no download", "error", err)
		}
		return offer, nil
	}
	offer, err := download.OpenRelease(f.Release)
	if err != nil {
		return nil, terminal.Usagef("--release: %w", err)
	}
	return offer, nil
}
