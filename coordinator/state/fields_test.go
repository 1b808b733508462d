package state

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// field is one that a log or a snapshot may hold.
type field struct {
	label string // in the program
	since uint16 // the version that it says it came with, itself or what it is in
	fresh bool   // it has a place in the bytes of something older even without a value
}

// onDisk has all that logs and snapshots hold, by the names that lists of fields have for it.
func onDisk() map[string]field {
	all := map[string]field{}
	add := func(name string, t reflect.Type, since uint16) {
		all[name] = field{label: t.String(), since: since}
		addFields(all, name, t, since)
	}
	for number, k := range kinds {
		add(fmt.Sprint("command ", number), reflect.TypeOf(k.make()).Elem(), max(firstVersion, k.since))
	}
	add("job", reflect.TypeFor[task.JobSpec](), firstVersion)
	add("cluster", reflect.TypeFor[Cluster](), firstVersion)
	record := func(name string, table reflect.Type) {
		at, _ := table.MethodByName("At")
		if t := at.Type.Out(0).Elem(); t.Kind() == reflect.Struct {
			from := uint16(math.MaxUint16) // the table is as old as the oldest field
			for i := range t.NumField() {
				since, _ := sinceTag(t.Field(i))
				from = min(from, since)
			}
			add("record "+name, t, from)
		}
	}
	for _, t := range New().tables() {
		record(t.name, reflect.TypeOf(t.stored))
	}
	for t, i := reflect.TypeFor[stageTables](), 0; i < t.NumField(); i++ {
		record(t.Field(i).Name, reflect.PointerTo(t.Field(i).Type))
	}
	return all
}

func addFields(all map[string]field, path string, t reflect.Type, since uint16) {
	switch t.Kind() {
	case reflect.Pointer:
		addFields(all, path, t.Elem(), since)
	case reflect.Slice, reflect.Array:
		addFields(all, path+"[]", t.Elem(), since)
	case reflect.Struct:
		for i := range t.NumField() {
			f := t.Field(i)
			name, options, _ := strings.Cut(f.Tag.Get("msgpack"), ",")
			if name == "-" || !f.IsExported() {
				continue
			}
			from, _ := sinceTag(f)
			all[path+"."+name+" "+shapeOf(f.Type)] = field{t.String() + "." + f.Name, max(since, from), from > since && options != "omitempty"}
			addFields(all, path+"."+name, f.Type, max(since, from))
		}
	}
}

// shapeOf is how a value stands on disk.
func shapeOf(t reflect.Type) string {
	switch {
	case t.Kind() == reflect.Pointer:
		return shapeOf(t.Elem())
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return "bytes"
	case t.Kind() == reflect.Slice:
		return "list"
	case t.Kind() == reflect.Array:
		return fmt.Sprint(t.Len(), " of ", shapeOf(t.Elem()))
	}
	return t.Kind().String()
}

// fieldsOf is the list of what programs of a version read, beside its golden log.
func fieldsOf(version uint16) string {
	return filepath.Join("testdata", "golden", fmt.Sprint(version), "fields")
}

// Programs end at a field or a command that they do not know (R4). So whatever is new
// says with which version of the cluster it came, and is proposed only from then on.
func TestGoldenFields(t *testing.T) {
	now := onDisk()
	if flag.Lookup("golden").Value.String() == "true" {
		list := strings.Join(slices.Sorted(maps.Keys(now)), "\n") + "\n"
		if err := errors.Join(os.MkdirAll(filepath.Dir(fieldsOf(Newest)), 0o755), os.WriteFile(fieldsOf(Newest), []byte(list), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	released, since := uint16(0), map[string]uint16{}
	for {
		b, err := os.ReadFile(fieldsOf(released + 1))
		if err != nil {
			break
		}
		released++
		for line := range strings.Lines(string(b)) {
			name := strings.TrimSpace(line)
			if _, ok := now[name]; !ok {
				t.Errorf("%q is not read any more, and what version %d wrote has it", name, released)
			}
			if since[name] == 0 {
				since[name] = released
			}
		}
	}
	if released == 0 {
		t.Fatal("there is no list of fields")
	}
	for name, f := range now {
		switch came := since[name]; {
		case came != 0 && max(came, 3) != max(f.since, 3): // older programs never run beside this one
			t.Errorf("%s (%q) came with version %d, and says %d", f.label, name, came, f.since)
		case came == 0 && (f.since <= released || f.since > Newest):
			t.Errorf(`%s (%q) ends programs of version %d, which do not know it: it needs since:"%d" in its tag (a command: its place in kinds), and "current" in command.go has to be %[4]d`,
				f.label, name, released, released+1)
		case came == 0 && f.fresh:
			t.Errorf("%s (%q) needs omitempty: else it is in what older programs read, too", f.label, name)
		}
	}
	if t.Failed() {
		t.Log("docs/build/state-machine.md, \"Changing it\", says more")
	}
}

// What is new is refused, or left out, until every member knows it.
func TestNewFieldsWaitForTheVersion(t *testing.T) {
	type facts struct {
		System string `msgpack:"o"`
		Chip   string `msgpack:"c,omitempty" since:"3,omit"`
	}
	type part struct {
		Again bool `msgpack:"a,omitempty" since:"2"`
	}
	type command struct {
		Facts *facts `msgpack:"f,omitempty"`
		Parts []part `msgpack:"p,omitempty"`
		More  []byte `msgpack:"m,omitempty" since:"4"`
	}
	for _, c := range []struct {
		name    string
		is      command
		version uint16
		need    uint16
		chip    string
	}{
		{"nothing new", command{Facts: &facts{System: "linux"}, Parts: []part{{}}, More: []byte{}}, 1, 1, ""},
		{"a new field in a list", command{Parts: []part{{}, {Again: true}}}, 1, 2, ""},
		{"one that is known by now", command{Parts: []part{{Again: true}}}, 2, 2, ""},
		{"one that may be left out", command{Facts: &facts{Chip: "zen5"}}, 2, 1, ""},
		{"the same, known by now", command{Facts: &facts{Chip: "zen5"}}, 3, 3, "zen5"},
		{"bytes", command{More: []byte{1}}, 3, 4, ""},
	} {
		if got := neededBy(reflect.ValueOf(&c.is), c.version); got != c.need {
			t.Errorf("%s: needs version %d, want %d", c.name, got, c.need)
		}
		if c.is.Facts != nil && c.is.Facts.Chip != c.chip {
			t.Errorf("%s: left %q, want %q", c.name, c.is.Facts.Chip, c.chip)
		}
	}
	kind := numbers[reflect.TypeFor[*Vouch]()]
	was := kinds[kind]
	defer func() { kinds[kind] = was }()
	changed := was
	changed.since = 2
	kinds[kind] = changed
	if err := Fit(&Vouch{}, 1); !protocol.HasCode(err, protocol.CodeConflict) {
		t.Errorf("a kind of version 2 in a cluster of version 1: %v", err)
	}
	if err := Fit(&Vouch{}, 2); err != nil {
		t.Error(err)
	}
}
