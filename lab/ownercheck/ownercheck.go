// Package ownercheck finds code that writes data which belongs to another part of a state machine.
//
// A part is a struct type. It owns its fields, the structs that it embeds, and the records in its tables. A field with
// the tag owner:"Part" belongs to that part instead. Only methods of a part, or of a struct that it embeds, may write
// what it owns or call its index… methods.
//
// A write is followed back through local variables, closures, slices and maps. If a helper writes through its receiver
// or a parameter, its caller is responsible. The analysis does not see through interfaces, function values and
// reflection, nor through a slice or map that was stored in another struct.
package ownercheck

import (
	"errors"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"reflect"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

// Rules describe a state machine. Its parts are the exported fields of the root type.
type Rules struct {
	Root   string   // the type that holds all parts
	Shared string   // a type that all parts may write
	Exempt []string // functions that build a whole state, as "name" or "Type.name"
}

// Finding is a write from outside the part that owns the data.
type Finding struct {
	Position token.Position
	Function string
	Owner    string
}

// String describes the finding in one line.
func (f Finding) String() string {
	return fmt.Sprintf("%s: %s writes data that belongs to %s", f.Position, f.Function, f.Owner)
}

type checker struct {
	Rules
	pkg      *types.Package
	parts    map[types.Type]string // the parts, and the structs that they embed
	records  map[types.Type]string // the owner of each type of record
	fields   map[*types.Var]string // the owner of each field of those parts, and of each tagged field
	written  map[*types.Var]bool   // the receivers and parameters that helpers write through
	findings []Finding
}

// Check returns the violations in the package with an import path. It also reads the helper packages, to learn which of
// their functions write through an argument.
func Check(rules Rules, path string, helpers ...string) ([]Finding, error) {
	loaded, err := packages.Load(&packages.Config{Mode: packages.LoadSyntax}, append(helpers, path)...)
	c := &checker{
		Rules: rules, parts: map[types.Type]string{}, records: map[types.Type]string{},
		fields: map[*types.Var]string{}, written: map[*types.Var]bool{},
	}
	for _, pkg := range loaded {
		for _, e := range pkg.Errors {
			err = errors.Join(err, e)
		}
		if pkg.PkgPath == path {
			c.pkg = pkg.Types
		}
	}
	if err != nil {
		return nil, err
	}
	if c.pkg == nil || c.pkg.Scope().Lookup(rules.Root) == nil {
		return nil, fmt.Errorf("%s has no type %s", path, rules.Root)
	}
	c.findOwners()
	for known := -1; known != len(c.written); { // until no further helper turns out to write
		known, c.findings = len(c.written), nil
		for _, pkg := range loaded {
			c.checkPackage(pkg)
		}
	}
	return slices.Compact(c.findings), nil
}

func (c *checker) findOwners() {
	for field := range c.pkg.Scope().Lookup(c.Root).Type().Underlying().(*types.Struct).Fields() {
		if field.Exported() {
			c.parts[field.Type()], c.fields[field] = field.Name(), field.Name()
			c.claim(field.Type(), field.Name())
		}
	}
}

// claim assigns everything that a type contains to an owner. Pointers in fields lead to other parts, and are not followed.
func (c *checker) claim(t types.Type, owner string) {
	if slice, ok := t.(*types.Slice); ok {
		t = pointee(slice.Elem())
	}
	named, ok := t.(*types.Named)
	if !ok {
		return
	}
	for arg := range named.TypeArgs().Types() { // a generic type is a table
		if c.localStruct(arg) != nil {
			c.records[arg] = owner
		}
	}
	fields := c.localStruct(t)
	for i := 0; fields != nil && i < fields.NumFields(); i++ {
		field, owner := fields.Field(i), owner
		if tagged := reflect.StructTag(fields.Tag(i)).Get("owner"); tagged != "" {
			owner, c.fields[field] = tagged, tagged
		} else if c.parts[t] != "" {
			c.fields[field] = owner
			if field.Embedded() {
				c.parts[field.Type()] = owner
			}
		}
		c.claim(field.Type(), owner)
	}
}

// localStruct returns the fields of a struct type that the checked package declares, or nil.
func (c *checker) localStruct(t types.Type) (fields *types.Struct) {
	if named, ok := t.(*types.Named); ok && named.Obj().Pkg() == c.pkg {
		fields, _ = named.Underlying().(*types.Struct)
	}
	return fields
}

func (c *checker) checkPackage(pkg *packages.Package) {
	for _, file := range pkg.Syntax {
		for _, decl := range file.Decls {
			decl, ok := decl.(*ast.FuncDecl)
			if !ok || decl.Body == nil {
				continue
			}
			signature := pkg.TypesInfo.Defs[decl.Name].(*types.Func).Signature()
			f := function{checker: c, Info: pkg.TypesInfo, files: pkg.Fset, name: decl.Name.Name, params: slices.Collect(signature.Params().Variables())}
			if receiver := signature.Recv(); receiver != nil {
				t := pointee(receiver.Type())
				f.name, f.part, f.params = typeName(t)+"."+f.name, c.parts[t], append(f.params, receiver)
			}
			if !slices.Contains(c.Exempt, f.name) {
				f.check(decl.Body)
			}
		}
	}
}

// pointee returns the type that a pointer points to, and any other type unchanged.
func pointee(t types.Type) types.Type {
	if pointer, ok := t.(*types.Pointer); ok {
		return pointer.Elem()
	}
	return t
}

func typeName(t types.Type) string {
	if named, ok := t.(*types.Named); ok {
		return named.Obj().Name()
	}
	return ""
}

// writesFirstArgument reports whether a built-in or standard function changes its first argument in place.
func writesFirstArgument(fn types.Object) bool {
	if fn.Pkg() == nil {
		return slices.Contains([]string{"clear", "copy", "delete"}, fn.Name())
	}
	return slices.ContainsFunc([]string{
		"container/heap.", "maps.Copy", "maps.Delete", "maps.Insert", "sort.Slice",
		"slices.Compact", "slices.Delete", "slices.Insert", "slices.Replace", "slices.Reverse", "slices.Sort",
	}, func(prefix string) bool {
		return strings.HasPrefix(fn.Pkg().Path()+"."+fn.Name(), prefix) && !strings.HasPrefix(fn.Name(), "Sorted")
	})
}
