package main

import (
	"go/ast"
	"go/parser"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/lab/wine"
)

func TestRules(t *testing.T) {
	for statement, refused := range map[string]bool{
		"a, b = b, a":                       false,
		"x, y := f(), g()":                  false,
		"a, b, err := f()":                  false,
		"low, high = min(a, b), int(c)":     false,
		"if v, ok := m[k]; ok {}":           false,
		"if _, err = f(); err != nil {}":    false,
		"a, b, c := 1, 2, 3":                true,
		"seen[k], err = true, add(k)":       true,
		"if f(); done {}":                   true,
		"if n++; n > 3 {}":                  true,
		"if c.v, err = f(); err != nil {}":  true,
		"if a {} else if n = f(); n > 0 {}": true,
	} {
		function, err := parser.ParseExpr("func() {" + statement + "}")
		if err != nil {
			t.Fatal(err)
		}
		problems := ""
		for node := range ast.Preorder(function) {
			problems += problemOf(node)
		}
		if (problems != "") != refused {
			t.Errorf("%s: got %q, want a refusal: %t", statement, problems, refused)
		}
	}
}

func TestOnlyNewLinesCount(t *testing.T) {
	wine.Lacks(t, "git")
	t.Chdir(t.TempDir())
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	const script = `git init
		printf 'package p\nfunc _() {\nif f(); a {}\n}\n' | tee kept.go >deleted.go
		git add . && git -c user.name=test -c user.email=test@example.invalid commit -m first
		printf 'func _() {\nif g(); b {}\n}\n' >>kept.go
		rm deleted.go`
	if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	problems, err := check("HEAD")
	if err != nil || len(problems) != 1 || !strings.HasPrefix(problems[0], "kept.go:6: ") {
		t.Errorf("got %q, %v; want only line 6 of kept.go", problems, err)
	}
}

func FuzzAddedLines(f *testing.F) {
	f.Add([]byte("+++ a.go\n@@ -1,0 +2,3 @@\n@@ -7 +9 @@\n"))
	f.Fuzz(func(t *testing.T, diff []byte) {
		for name, all := range addedLines(diff) {
			if all.has(-1) {
				t.Errorf("%s has a line before its first: %v", name, all)
			}
		}
	})
}
