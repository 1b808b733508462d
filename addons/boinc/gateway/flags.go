package gateway

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

// Flags are the flags of sheaf coordinator that configure the gateway.
type Flags struct {
	BOINC  bool   `help:"Serve BOINC clients from a signed directory on this machine. Not needed once you have run: sheaf operator boinc enable." name:"boinc" rare:""`
	Signed string `help:"With --boinc: the directory created by sheaf operator boinc sign, if not the default." name:"boinc-application" default:"${dataHome}/boinc" type:"path" placeholder:"DIR" rare:""`
}

// Config returns the configuration for serving BOINC clients from a local directory, or nil.
func (f Flags) Config(ctx context.Context) (*Config, error) {
	if !f.BOINC {
		return nil, nil
	}
	signed, err := formats.OpenApplication(ctx, f.Signed)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, terminal.Usagef("--boinc needs a signed application, and %s has none; remove the flag and run 'sheaf operator boinc enable', or specify a signed directory with --boinc-application DIR", f.Signed)
	case err != nil:
		return nil, fmt.Errorf("--boinc-application: %w", err)
	}
	return &Config{Application: signed, Folder: f.Signed}, nil
}
