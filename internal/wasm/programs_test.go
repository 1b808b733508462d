package wasm_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/imports/wasi_snapshot_preview1"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/slow"
)

// programs are real ones. Their counts and the first half of the SHA-256 of
// what Rewrite makes of them are frozen with each version of the meter: results
// that were logged name it.
var programs = []struct {
	name, output string
	metered      frozen
}{
	{"sort", "12224842\n", frozen{60_723_398, "3e6a524ceeacb902439e008119e5b437"}},
	{"nbody", "0.012602743220051213 0.28749283746220955\n", frozen{4_164_826, "4c7b0701a76ae2d7563207777100103d"}},
	{"hash", "ca68536d24ca2f19\n", frozen{12_975_220, "bc05b8b30bc09088968b027a190ae2d7"}},
	{"matrix", "17184 206304\n", frozen{305_303, "afcf3e8c66a2a878e0496868c3075fb2"}},
	{"trees", "24573\n", frozen{7_240_994, "2d618b8448e5b3a73d2e26f709e5ad6e"}},
}

type frozen struct {
	count uint64
	sum   string
}

func testdata(tb testing.TB, name string) []byte {
	tb.Helper()
	b, err := os.ReadFile(filepath.Join("testdata", name+".wasm"))
	if err != nil {
		tb.Fatal(err)
	}
	return b
}

func TestPrograms(t *testing.T) {
	slow.Test(t)
	if racing {
		t.Skip("needs minutes under the race detector; run it without -race")
	}
	for _, p := range programs {
		t.Run(p.name, func(t *testing.T) {
			module := testdata(t, p.name)
			if _, err := wasm.Check(module, wasm.ProgramRules(64)); err != nil {
				t.Fatal(err)
			}
			plain := runWith(t, engines()["compiler"], module, 0, "_start")
			if plain.output != p.output {
				t.Errorf("the plain program prints %q, want %q", plain.output, p.output)
			}
			compareFrozen(t, module, p.output, p.metered)
		})
	}
}

func compareFrozen(t *testing.T, module []byte, output string, want frozen) {
	t.Helper()
	metered := runMetered(t, module, noLimit, "_start")
	if metered.output != output || metered.trap != "" {
		t.Errorf("with its meter it prints %q (%s), want %q", metered.output, metered.trap, output)
	}
	slow := runWith(t, engines()["compiler"], slowly(t, module), 0, "_start")
	if metered.count != want.count || slow.count != want.count {
		t.Errorf("counted %d, slowly %d, want %d", metered.count, slow.count, want.count)
	}
	rewritten := rewrite(t, module)
	sum := sha256.Sum256(rewritten)
	if got := hex.EncodeToString(sum[:16]); got != want.sum {
		t.Errorf("Rewrite makes %s, want %s", got, want.sum)
	}
	stripped, err := wasm.Strip(module)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(rewrite(t, stripped), rewritten) {
		t.Errorf("custom sections change what Rewrite makes")
	}
	limit := want.count / 2
	if got := runMetered(t, module, limit, "_start"); !got.overLimit(limit) || got.trap == "" || got.count > limit+10_000 {
		t.Errorf("with half of its work as the limit: %+v", got)
	}
}

// A Go program brings its own scheduler and collector: 1.3 MB of code that no
// C compiler would make.
func TestGoProgram(t *testing.T) {
	slow.Test(t)
	if racing || testing.Short() {
		t.Skip("needs a run without -race and -short: it builds a Go program")
	}
	dir := t.TempDir()
	source := "package main\n\nfunc main() {\n\tm := map[int]int{}\n\tfor i := range 1000 {\n\t\tm[i*i%97] += i\n\t}\n\tprintln(len(m))\n}\n"
	if err := os.WriteFile(filepath.Join(dir, "main.go"), []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	build := exec.Command("go", "build", "-o", "main.wasm", "main.go")
	build.Dir = dir
	build.Env = append(os.Environ(), "GOOS=wasip1", "GOARCH=wasm", "GOFLAGS=")
	if out, err := build.CombinedOutput(); err != nil {
		t.Skipf("needs a Go that builds for wasip1: %v\n%s", err, out)
	}
	module, err := os.ReadFile(filepath.Join(dir, "main.wasm"))
	if err != nil {
		t.Fatal(err)
	}
	info, err := wasm.Check(module, wasm.ProgramRules(1024))
	if err != nil {
		t.Fatal(err)
	}
	metered := rewrite(t, module)
	t.Logf("%d functions, %d bytes, rewritten %d", info.Functions, len(module), len(metered))

	ctx := context.Background()
	r := wazero.NewRuntimeWithConfig(ctx, engines()["interpreter"])
	defer r.Close(ctx)
	wasi_snapshot_preview1.MustInstantiate(ctx, r)
	var counts []uint64
	for _, m := range [][]byte{metered, slowly(t, module)} {
		o, err := instantiate(ctx, r, m, noLimit, "_start")
		if err != nil || o.trap != "" {
			t.Fatal(err, o)
		}
		counts = append(counts, o.count)
	}
	if counts[0] != counts[1] || counts[0] == 0 {
		t.Errorf("counted %d, slowly %d", counts[0], counts[1])
	}
}
