package lockcheck_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/lab/lockcheck"
	"github.com/sheafgrid/sheaf/lab/wine"
)

func TestExamples(t *testing.T) {
	wine.Lacks(t, "the go command")
	source, err := os.ReadFile("testdata/views/views.go")
	if err != nil {
		t.Fatal(err)
	}
	var want []string
	for i, line := range strings.Split(string(source), "\n") {
		if _, problem, ok := strings.Cut(line, "// want "); ok {
			want = append(want, fmt.Sprintf("lab/lockcheck/testdata/views/views.go:%d: %s", i+1, problem))
		}
	}
	program, err := lockcheck.Load("testdata/views")
	if err != nil {
		t.Fatal(err)
	}
	report, err := program.Check("views.node.mu")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range report.Findings {
		if !strings.HasSuffix(f.Path[0], " holds views.node.mu") {
			t.Errorf("the path does not start at the lock: %s", f)
		}
		if i := slices.Index(want, f.Path[len(f.Path)-1]); i >= 0 {
			want = slices.Delete(want, i, i+1)
		} else {
			t.Errorf("unexpected finding: %s", f)
		}
	}
	for _, missed := range want {
		t.Errorf("not found: %s", missed)
	}
	if _, err := program.Check("views.node.renamed"); err == nil {
		t.Error("checking a mutex that does not exist succeeded")
	}
}
