package httpapi

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/sheafgrid/sheaf/cmd/sheaf/fullnode"
	"github.com/sheafgrid/sheaf/coordinator/addon"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

var update = flag.Bool("update", false, "write openapi.json anew")

type schema = map[string]any

func ref(name string) schema { return schema{"$ref": "#/components/schemas/" + name} }

// TestOpenAPIIsWhatTheCodeSays compares the document that is served with the types that are
// sent, what their comments say, and the routes that there are.
func TestOpenAPIIsWhatTheCodeSays(t *testing.T) {
	b, err := json.MarshalIndent(document(t), "", " ")
	if err != nil {
		t.Fatal(err)
	}
	b = append(b, '\n')
	if *update {
		if err := os.WriteFile("openapi.json", b, 0o644); err != nil {
			t.Fatal(err)
		}
	} else if !bytes.Equal(b, OpenAPI) {
		t.Error("openapi.json is not what the code says: go test ./coordinator/httpapi -run OpenAPI -update")
	}
}

// TestOpenAPIHasEveryRoute finds routes that the document leaves out, and those that there are not.
func TestOpenAPIHasEveryRoute(t *testing.T) {
	routes := New(Config{}).routes()
	for _, more := range (fullnode.Addons{}).Attach(addon.Core{}).Routes {
		maps.Copy(routes, more)
	}
	mounted := map[string]bool{"GET /v1/storage": true, "GET /metrics": true, "POST /v1/operator/reclaim/{request}": true} // by package coordinator
	for p := range routes {
		p = strings.NewReplacer("{$}", "", "...}", "}").Replace(p)
		if p == "GET /assets/" {
			p += "{path}"
		}
		mounted[p] = true
	}
	described := map[string]bool{}
	for _, o := range operations {
		described[o.route] = true
		if !mounted[o.route] {
			t.Errorf("%s is described, and the server does not have it", o.route)
		}
	}
	for route := range mounted {
		if !described[route] {
			t.Errorf("%s is not described: add it to operations", route)
		}
	}
}

// document is the whole of it.
func document(t *testing.T) schema {
	c := components{t: t, comments: comments(t, "../../protocol", "../../task", "../../task/charter"), schemas: map[string]*jsonschema.Schema{}}
	paths := map[string]schema{}
	for _, o := range operations {
		method, path, _ := strings.Cut(o.route, " ")
		if paths[path] == nil {
			paths[path] = schema{}
		}
		paths[path][strings.ToLower(method)] = c.operation(o, path)
	}
	return schema{
		"openapi": "3.1.1",
		"info": schema{
			"title": "Sheaf", "version": fmt.Sprint(protocol.Version), "license": schema{"name": "Apache 2.0", "identifier": "Apache-2.0"},
			"description": "Any coordinator answers. Times are cluster times in milliseconds, unless they say otherwise. Fields are only added: skip those that you do not know. " +
				"What everybody may read has an ETag, and other sites' scripts may read it.",
		},
		"servers": []schema{{"url": "/"}}, "paths": paths,
		"components": schema{"schemas": c.schemas, "securitySchemes": securitySchemes, "responses": schema{
			"Refusal": schema{"description": "A refusal", "content": schema{"application/json": schema{"schema": c.of(reflect.TypeFor[protocol.Error]())}}},
			"Frame":   schema{"description": "A refusal, as a Reply frame", "content": schema{frames: schema{}}},
			"Text":    schema{"description": "A refusal, in words", "content": schema{text: schema{}}},
			"Page":    schema{"description": "A refusal, for people", "content": schema{html: schema{}}},
		}},
	}
}

var inPath = regexp.MustCompile(`\{(\w+)\}`)

func (c *components) operation(o operation, path string) schema {
	params := []schema{}
	for _, m := range inPath.FindAllStringSubmatch(path, -1) {
		s := maps.Clone(parameters[m[1]])
		if s == nil {
			c.t.Fatalf("%s: say in parameters what {%s} is", o.route, m[1])
		}
		about := s["description"]
		delete(s, "description")
		params = append(params, schema{"name": m[1], "in": "path", "required": true, "description": about, "schema": s})
	}
	if o.page {
		params = append(params,
			schema{"name": "from", "in": "query", "description": "where the page begins: what the page before says in next", "schema": schema{"type": "integer", "minimum": 0}},
			schema{"name": "limit", "in": "query", "description": "how many at most", "schema": schema{"type": "integer", "minimum": 1, "maximum": protocol.MaxPage, "default": protocol.MaxPage}})
	}
	for _, name := range o.query {
		params = append(params, schema{"name": name, "in": "query", "description": queries[name], "schema": schema{"type": "string"}})
	}
	id := strings.Trim(strings.NewReplacer(" /", "-", "/", "-", ".", "-", "{", "", "}", "").Replace(strings.ToLower(o.route)), "-")
	status := "200"
	if o.answer == nil {
		status = "204"
	}
	refusal := schema{"$ref": "#/components/responses/" + o.refusal()}
	out := schema{"operationId": id, "summary": o.summary, "parameters": params, "security": o.security(), "responses": schema{
		status: c.answer(o), "4XX": refusal, "default": refusal,
	}}
	if o.signed != "" {
		out["description"] = o.signed + " See docs/build/clients.md."
	}
	if o.body != "" {
		out["requestBody"] = schema{"required": true, "content": schema{o.body: schema{}}}
	}
	return out
}

func (c *components) answer(o operation) schema {
	kind, content := "application/json", schema{}
	switch a := o.answer.(type) {
	case nil:
		return schema{"description": "It is there"}
	case string:
		kind = a
	default:
		content["schema"] = c.of(reflect.TypeOf(a))
	}
	return schema{"description": o.summary, "content": schema{kind: content}}
}

// components makes a schema for each type that is answered.
type components struct {
	t        *testing.T
	comments map[string]string // of "Type" and "Type.Field"
	schemas  map[string]*jsonschema.Schema
}

// texts are types that are written as text.
var texts = map[reflect.Type]*jsonschema.Schema{
	reflect.TypeFor[task.Digest]():          {Type: "string", Pattern: "^[0-9a-f]{64}$"},
	reflect.TypeFor[task.ClusterID]():       {Type: "string", Pattern: "^[0-9a-f]{32}$"},
	reflect.TypeFor[task.JobID]():           {Type: "string", Pattern: "^[a-z2-7]{16}$"},
	reflect.TypeFor[task.Key]():             {Type: "string", Pattern: "^[A-Za-z0-9_-]{43}$"},
	reflect.TypeFor[protocol.Role]():        {Type: "string", Enum: []any{"read-only", "moderator", "admin"}},
	reflect.TypeFor[charter.Class]():        {Type: "string", Enum: []any{"open", "newcomer", "education", "civic", "guest"}},
	reflect.TypeFor[protocol.ForgetCause](): {Type: "string", Enum: []any{"publisher", "operator", "keep", "policy"}},
	reflect.TypeFor[[]byte]():               {Type: "string", ContentEncoding: "base64"},
	reflect.TypeFor[time.Time]():            {Type: "string", Format: "date-time"},
	reflect.TypeFor[charter.Class]():        {Type: "string", Enum: []any{"open", "newcomer", "education", "civic", "guest"}},
}

// of refers to the schema of a type, and makes it where it is not there yet.
func (c *components) of(t reflect.Type) schema {
	if t.Kind() == reflect.Slice {
		return schema{"type": "array", "items": c.of(t.Elem())}
	}
	c.add(t)
	return ref(t.Name())
}

func (c *components) add(t reflect.Type) {
	if c.schemas[t.Name()] != nil {
		return
	}
	known := maps.Clone(texts)
	for i := range t.NumField() {
		for part := t.Field(i).Type; ; part = part.Elem() {
			if part.Kind() == reflect.Struct && texts[part] == nil && !t.Field(i).Anonymous {
				c.add(part)
				known[part] = &jsonschema.Schema{Ref: "#/components/schemas/" + part.Name()}
			}
			if k := part.Kind(); k != reflect.Pointer && k != reflect.Slice || texts[part] != nil {
				break
			}
		}
	}
	s, err := jsonschema.ForType(t, &jsonschema.ForOptions{TypeSchemas: known})
	if err != nil {
		c.t.Fatal(err)
	}
	s.AdditionalProperties = nil // fields are added
	s.Description = c.comments[t.Name()]
	for _, f := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		p := s.Properties[name]
		if p == nil {
			continue
		}
		// A pointer that is nil is left out, as is an empty list; or it is [].
		if p.Ref != "" {
			p.Types = nil
		} else if slices.Contains(p.Types, "null") {
			p.Type, p.Types = p.Types[1], nil
		}
		owner := t.Name()
		if len(f.Index) > 1 {
			owner = t.Field(f.Index[0]).Type.Name()
		}
		p.Description = c.comments[owner+"."+f.Name]
	}
	c.schemas[t.Name()] = s
}

// comments are those of the types in some folders, and of their fields.
func comments(t *testing.T, folders ...string) map[string]string {
	found := map[string]string{}
	for _, folder := range folders {
		files, err := filepath.Glob(folder + "/*.go")
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range files {
			f, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
			if err != nil {
				t.Fatal(err)
			}
			for _, d := range f.Decls {
				if g, ok := d.(*ast.GenDecl); ok && g.Tok == token.TYPE {
					for _, s := range g.Specs {
						describe(found, g, s.(*ast.TypeSpec))
					}
				}
			}
		}
	}
	return found
}

func describe(found map[string]string, g *ast.GenDecl, s *ast.TypeSpec) {
	doc := s.Doc
	if doc == nil {
		doc = g.Doc
	}
	found[s.Name.Name] = strings.Join(strings.Fields(doc.Text()), " ")
	body, ok := s.Type.(*ast.StructType)
	if !ok {
		return
	}
	for _, f := range body.Fields.List {
		for _, n := range f.Names {
			about := f.Doc.Text() + " " + f.Comment.Text()
			found[s.Name.Name+"."+n.Name] = strings.Join(strings.Fields(about), " ")
		}
	}
}
