package boinc

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/addons/boinc/boincimport"
	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/coordinator/admin"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
)

type appsFlags struct {
	Apps    string `help:"Also sign the applications in this BOINC project directory. They run outside the sandbox." type:"path" placeholder:"DIR"`
	Project string `help:"With --apps: the project whose jobs may use them." placeholder:"NAME"`
}

// read returns the applications to sign, if the flags name any.
func (f *appsFlags) read(a *app) ([]formats.App, error) {
	if (f.Apps == "") != (f.Project == "") {
		return nil, terminal.Usagef("give --apps and --project together")
	}
	if f.Apps == "" {
		return nil, nil
	}
	apps, left, err := boincimport.ReadApps(a.Context, f.Apps, f.Project, boincimport.Newest(f.Apps), func(int, *formats.AppVersion) error { return nil })
	if len(left) > 0 {
		a.Say("Not signed:")
		cli.SayPoints(a, left)
	}
	if err == nil && len(apps) == 0 {
		err = fmt.Errorf("%s has no usable version under apps/NAME/VERSION/PLATFORM; specify a BOINC project's directory", f.Apps)
	}
	return apps, err
}

func showApps(a *app, apps []formats.App) {
	var rows [][]string
	for _, app := range apps {
		for _, v := range app.Versions {
			rows = append(rows, []string{app.Name, v.Label(), strconv.Itoa(max(1, v.Cores)), cmp.Or(v.GPU, "none"), strings.Join(v.Features, " ")})
		}
	}
	if len(rows) > 0 {
		a.Say("These programs run outside the sandbox, for volunteers who agree to that:\n")
		a.Table([]string{"APPLICATION", "VERSION", "CORES", "GPU", "CPU FEATURES"}, rows)
		a.Say("")
	}
}

// publish uploads the files of a list that are on this machine, and has the cluster serve it.
func publish(a *app, s *admin.Client, signed *formats.Application, startOver bool) (*protocol.Done, error) {
	for _, f := range signed.Files() {
		if f.Path == "" {
			continue
		}
		a.Say("Uploading %s (%s).", f.File, quantity.BytesText(f.Size))
		err := s.Remote.Upload(a.Context, s.Key, protocol.PathBlobs, f.SHA256, f.Size, func() (io.ReadCloser, error) { return os.Open(f.Path) })
		if err != nil {
			return nil, err
		}
	}
	return s.Call(a.Context, protocol.PurposeServeBOINC, protocol.BOINCApplication{List: string(signed.List()), StartOver: startOver})
}
