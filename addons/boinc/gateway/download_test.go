package gateway_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/cmd/sheaf/fullnode"
	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/internal/wasm"
)

func TestANewVersionNeedsNoRestart(t *testing.T) {
	dir := t.TempDir()
	withProject(t, 1, func(p project) {
		sign := func(program string) (path string) {
			a := must(formats.Sign(p.t.Context(), dir, p.keys, []formats.Program{{Platform: linux, Meter: wasm.NewestMeter, Bytes: []byte(program)}}))
			return filepath.Join(dir, a.Versions[0].File)
		}
		p.publisher.Submit(p.spec(10, 2))
		c := p.client("ada")
		offers := func(version string) {
			time.Sleep(15 * time.Second)
			p.wantIn(p.contact(c), "<version_num>"+version+"<")
		}
		sign("first")
		second := sign("second")
		if err := os.Truncate(second, 3); err != nil { // it is being copied
			p.t.Fatal(err)
		}
		offers("100")
		if err := os.WriteFile(second, []byte("second"), 0o644); err != nil {
			p.t.Fatal(err)
		}
		offers("101")
	}, func(p *coordinator.Parts) { p.Addons.(fullnode.Addons).BOINC.Folder = dir })
}
