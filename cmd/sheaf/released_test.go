package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/printer"
	"go/token"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
	"github.com/rogpeppe/go-internal/testscript"
)

// The files in testdata/released list what any release has offered. A release may add lines, but none may go.
// .ci/list-released.sh compiles this file in each release's source, so it must not use other files of today's tests.
var writeReleased = flag.String("write-released", "", "add what the program offers to the lists in this directory, instead of checking them")

// holdReleased returns the lines of a list that the program does not offer.
func holdReleased(t interface{ Fatal(...any) }, name string, offered map[string]bool) (gone []string) {
	path := filepath.Join(cmp.Or(*writeReleased, "testdata/released"), name)
	b, err := os.ReadFile(path)
	for line := range strings.Lines(string(b)) {
		if line = strings.TrimSpace(line); line != "" && !offered[line] {
			gone = append(gone, line)
		}
	}
	if *writeReleased != "" {
		all := slices.AppendSeq(gone, maps.Keys(offered))
		slices.Sort(all)
		gone, err = nil, os.WriteFile(path, []byte(strings.Join(all, "\n")+"\n"), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	return gone
}

func TestReleasedSurface(t *testing.T) {
	for name, offered := range map[string]func(*testing.T) map[string]bool{
		"commands.txt": commandLines, "exports.txt": exports, "api.txt": routesAndFields, "python.txt": pythonNames,
	} {
		t.Run(name, func(t *testing.T) {
			for _, line := range holdReleased(t, name, offered(t)) {
				t.Errorf("%q was released, and is gone", line)
			}
		})
	}
}

// commandLines lists each command with each of its flags and arguments.
func commandLines(t *testing.T) map[string]bool {
	parser, err := newParser(&commands{}, io.Discard, io.Discard, func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]bool{}
	var visit func(n *kong.Node, above string)
	visit = func(n *kong.Node, above string) {
		for _, name := range append([]string{n.Name}, n.Aliases...) {
			path := strings.TrimSpace(above + " " + name)
			all[path] = true
			for _, f := range n.Flags {
				all[path+" --"+f.Name] = true
				if f.Short != 0 {
					all[path+" -"+string(f.Short)] = true
				}
				for _, variable := range f.Envs {
					all[path+" $"+variable] = true
				}
				for _, alias := range f.Aliases {
					all[path+" --"+alias] = true
				}
			}
			for i, p := range n.Positional { // an argument's name is only wording
				argument := fmt.Sprintf("<%d>", i+1)
				if p.Target.Kind() == reflect.Slice {
					argument += " ..."
				}
				if !p.Required {
					argument = "[" + argument + "]"
				}
				all[path+" "+argument] = true
			}
			for _, child := range n.Children {
				visit(child, path)
			}
		}
	}
	visit(parser.Model.Node, "")
	return all
}

// exports lists what programs that import Sheaf's packages may use, with its types.
func exports(t *testing.T) map[string]bool {
	all := map[string]bool{}
	for _, pkg := range []string{"task", "protocol", "publisher", "validation"} {
		paths, err := filepath.Glob(filepath.Join("..", "..", pkg, "*.go"))
		if err != nil || len(paths) == 0 {
			t.Fatal(pkg, err)
		}
		for _, path := range paths {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for _, d := range f.Decls {
				exported(d, func(name string, of ast.Expr) {
					if of == nil {
						all[pkg+"."+name] = true
					} else {
						all[pkg+"."+name+" "+typeText(of)] = true
					}
				})
			}
		}
	}
	return all
}

// exported names what a declaration exports: functions, methods and fields with
// their types, the others by name.
func exported(d ast.Decl, found func(name string, of ast.Expr)) {
	switch d := d.(type) {
	case *ast.FuncDecl:
		name := d.Name.Name
		if d.Recv != nil {
			receiver := strings.TrimPrefix(typeText(d.Recv.List[0].Type), "*")
			if !ast.IsExported(receiver) {
				return
			}
			name = receiver + "." + name
		}
		if d.Name.IsExported() {
			found(name, d.Type)
		}
	case *ast.GenDecl:
		for _, s := range d.Specs {
			switch s := s.(type) {
			case *ast.ValueSpec:
				for _, n := range s.Names {
					if n.IsExported() {
						found(n.Name, nil)
					}
				}
			case *ast.TypeSpec:
				if !s.Name.IsExported() {
					continue
				}
				found(s.Name.Name, nil)
				if of, ok := s.Type.(*ast.StructType); ok {
					for _, field := range of.Fields.List {
						for _, n := range field.Names {
							if n.IsExported() {
								found(s.Name.Name+"."+n.Name, field.Type)
							}
						}
					}
				}
			}
		}
	}
}

// typeText is a type as source, without the names of a function's parameters.
func typeText(e ast.Expr) string {
	if f, ok := e.(*ast.FuncType); ok {
		bare := func(l *ast.FieldList) *ast.FieldList {
			if l == nil {
				return nil
			}
			out := &ast.FieldList{Opening: 1, Closing: 1}
			for _, field := range l.List {
				for range max(1, len(field.Names)) {
					out.List = append(out.List, &ast.Field{Type: field.Type})
				}
			}
			return out
		}
		e = &ast.FuncType{Params: bare(f.Params), Results: bare(f.Results)}
	}
	var b bytes.Buffer
	if err := printer.Fprint(&b, token.NewFileSet(), e); err != nil {
		return err.Error()
	}
	return strings.Join(strings.Fields(b.String()), " ")
}

// routesAndFields lists what is in the description of the HTTP interface, which
// another test holds against the server.
func routesAndFields(t *testing.T) map[string]bool {
	b, err := os.ReadFile(filepath.Join("..", "..", "coordinator", "httpapi", "openapi.json"))
	if err != nil {
		t.Fatal(err)
	}
	var api struct {
		Paths map[string]map[string]struct {
			Parameters []struct{ Name, In string }
		}
		Components struct {
			Schemas map[string]struct {
				Properties map[string]struct{ Type any }
			}
		}
	}
	if err := json.Unmarshal(b, &api); err != nil {
		t.Fatal(err)
	}
	all := map[string]bool{}
	for path, methods := range api.Paths {
		for method, o := range methods {
			route := strings.ToUpper(method) + " " + path
			all[route] = true
			for _, p := range o.Parameters {
				all[route+" "+p.In+" "+p.Name] = true
			}
		}
	}
	for name, s := range api.Components.Schemas {
		for field := range s.Properties {
			all[name+"."+field] = true
		}
	}
	return all
}

// pythonNames lists the public names of the Python package, which the first release did not have.
func pythonNames(*testing.T) map[string]bool {
	source, _ := os.ReadFile("../../publisher/python/sheaf/__init__.py")
	_, list, _ := strings.Cut(string(source), "__all__")
	all := map[string]bool{}
	for _, name := range regexp.MustCompile(`"(\w+)"`).FindAllStringSubmatch(list, -1) {
		all["sheaf."+name[1]] = true
	}
	return all
}

// routes requests the routes in a file, which are those outside the description of the HTTP interface, such as the site's
// and BOINC's. Each that a release served must still be served.
func routes(ts *testscript.TestScript, _ bool, args []string) {
	offered := map[string]bool{}
	for line := range strings.Lines(ts.ReadFile(args[0])) {
		method, path, _ := strings.Cut(strings.TrimSpace(line), " ")
		request, err := http.NewRequest(method, ts.Getenv("SHEAF_SERVER")+os.Expand(path, ts.Getenv), nil)
		ts.Check(err)
		answer, err := http.DefaultClient.Do(request)
		ts.Check(err)
		ts.Check(answer.Body.Close())
		if answer.StatusCode != http.StatusNotFound && answer.StatusCode != http.StatusMethodNotAllowed {
			offered[fmt.Sprint(method, " ", path)] = true
		}
	}
	if gone := holdReleased(fatal{ts}, args[0], offered); gone != nil {
		ts.Fatalf("these routes were released, and are gone: %q", gone)
	}
}

// fields holds the JSON that the last command printed against the released one:
// each field that it had must be there. What differs from run to run is a value,
// and a list has the fields of all of its elements. Further arguments are prefixes of fields that depend on timing, and
// are not added to the list.
func fields(ts *testscript.TestScript, _ bool, args []string) {
	if len(args) == 0 {
		ts.Fatalf("usage: fields NAME [PREFIX...]")
	}
	offered := map[string]bool{}
	var visit func(path string, v any)
	visit = func(path string, v any) {
		switch v := v.(type) {
		case map[string]any:
			for name, below := range v {
				offered[path+"."+name] = true
				visit(path+"."+name, below)
			}
		case []any:
			for _, below := range v {
				visit(path+"[]", below)
			}
		}
	}
	for d := json.NewDecoder(strings.NewReader(ts.ReadFile("stdout"))); d.More(); {
		var v any
		ts.Check(d.Decode(&v))
		visit("", v)
	}
	for _, prefix := range args[1:] {
		maps.DeleteFunc(offered, func(field string, _ bool) bool { return *writeReleased != "" && strings.HasPrefix(field, prefix) })
	}
	for _, line := range holdReleased(fatal{ts}, filepath.Join("json", args[0]+".txt"), offered) {
		ts.Logf("%s was a field of the released program's answer, and is gone", line)
		defer ts.Fatalf("fields are gone")
	}
}

type fatal struct{ *testscript.TestScript }

func (f fatal) Fatal(args ...any) { f.Check(args[0].(error)) }
