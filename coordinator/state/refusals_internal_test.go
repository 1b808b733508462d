package state

import (
	"bytes"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func inSession(id task.SessionID) Request { return Request{Key: task.Key{2}, Session: id, Number: 1} }

// refusedCommands cover each kind of argument. The texts are the ones that released versions store.
var refusedCommands = []struct {
	command Command
	text    string
}{
	{&Admit{Request: inSession(2)}, "only the cluster's operator may admit projects to a class"},
	{&SubmitJob{Request: inSession(3), Project: "%d\n"}, `there is no project "%d\n"; create it first`},
	{&SubmitJob{Request: inSession(4)}, `there is no project ""; create it first`},
	{&CreateProject{Request: inSession(5), Name: "É"}, `project: name "É": want 1 to 40 of a-z, 0-9 and single dashes inside, and not all`},
	{&Vouch{Request: inSession(6), Account: task.Key{2}}, "an account cannot vouch for itself"},
	{&Exchange{Request: inSession(7)}, "host " + task.Key{2}.String() + " is not enrolled"},
}

// afterRefusals returns a cluster of the given version that has answered refusedCommands.
func afterRefusals(version uint16) (s *State, answers []Answer) {
	s = New()
	s.apply(&InitCluster{ID: task.ClusterID{1}, Secret: []byte("secret"), Operator: task.Key{1}, Anyone: true})
	raiseTo(s, version)
	s.apply(&CreateProject{Request: inSession(1), Name: "science"})
	for _, c := range refusedCommands {
		answers = append(answers, s.apply(c.command).Answer)
	}
	return s, answers
}

func raiseTo(s *State, version uint16) {
	s.apply(&SetMember{Member: Member{Node: "n1", Version: Newest}})
	for v := s.Version() + 1; v <= version; v++ {
		s.apply(&RaiseVersion{Version: v})
	}
}

func throughSnapshot(s *State) (*State, error) {
	var b bytes.Buffer
	f := s.Freeze()
	defer f.Release()
	if _, err := f.Write(&b); err != nil {
		return nil, err
	}
	return Restore(&b)
}

func TestR3RewordingKeepsTheDigest(t *testing.T) {
	three, _ := afterRefusals(3)
	four, _ := afterRefusals(4)
	oldReasons, oldPhrases := maps.Clone(reasons), phrases
	defer func() { reasons, phrases = oldReasons, oldPhrases }()
	for why, r := range reasons {
		r.text = "sorry, " + r.text
		reasons[why] = r
	}
	phrases[toAdmit] = "do that"

	if s, _ := afterRefusals(4); s.Digest() != four.Digest() {
		t.Error("the digest of version 4 depends on the wording")
	}
	if s, _ := afterRefusals(3); s.Digest() == three.Digest() {
		t.Error("version 3 no longer stores the text")
	}
	if got := four.apply(refusedCommands[0].command).Answer.Error.Text; got != "sorry, only the cluster's operator may do that" {
		t.Errorf("a stored refusal was sent as %q", got)
	}
}

func TestR2RepeatedRequestGetsTheSameRefusal(t *testing.T) {
	for version := firstVersion; version <= Newest; version++ {
		s, first := afterRefusals(version)
		repeat := func(when string) {
			for i, c := range refusedCommands {
				if r := s.apply(c.command); !r.Repeated || !reflect.DeepEqual(r.Answer, first[i]) || r.Answer.Error.Text != c.text {
					t.Errorf("version %d, %s: got %+v and then %+v, want %q", version, when, first[i], r, c.text)
				}
			}
		}
		repeat("at once")
		s, err := throughSnapshot(s)
		if err != nil {
			t.Fatal(err)
		}
		repeat("after a snapshot")
		raiseTo(s, Newest)
		repeat("after an upgrade")
	}
}

func TestValidationErrorsAreNotStored(t *testing.T) {
	s, _ := afterRefusals(4)
	policy := &SetPolicy{Request: Request{Key: task.Key{1}, Number: 1}}
	policy.Policy.Notice = 1000
	for _, c := range []Command{policy, &SubmitJob{Request: inSession(8), Project: "science"}, &SubmitChain{Request: inSession(9), Project: "science"}} {
		if e := s.apply(c).Answer.Error; e == nil || e.Code != protocol.CodeInvalid {
			t.Errorf("%T: got %v", c, e)
		}
	}
	for _, session := range s.Sessions.table.From(1) {
		if e := session.Answer.Error; e != nil {
			t.Errorf("a session stores %q", e)
		}
	}
}

// Reasons and phrases keep their stored numbers, and every call passes as many arguments as its text has verbs.
func TestReasonsMatchTheSource(t *testing.T) {
	parse := func(path string) *ast.File {
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	var list strings.Builder
	texts := map[string]string{}
	for _, d := range parse("refusals_text.go").Decls {
		specs := d.(*ast.GenDecl).Specs
		first, ok := specs[0].(*ast.ValueSpec)
		if !ok || first.Type == nil {
			continue
		}
		for n, spec := range specs {
			name := spec.(*ast.ValueSpec).Names[0].Name
			if fmt.Sprint(first.Type) == "reason" {
				n += int(hostNotEnrolled)
				texts[name] = reasons[reason(n)].text
			}
			fmt.Fprintln(&list, first.Type, n, name)
		}
	}
	if want, err := os.ReadFile("testdata/refusals.txt"); string(want) != list.String() {
		t.Errorf("the numbers differ from testdata/refusals.txt (%v):\n%s", err, &list)
	}
	files, _ := filepath.Glob("*.go")
	for _, file := range files {
		for n := range ast.Preorder(parse(file)) {
			call, ok := n.(*ast.CallExpr)
			if !ok || fmt.Sprint(call.Fun) != "refuse" && fmt.Sprint(call.Fun) != "because" {
				continue
			}
			text, ok := texts[fmt.Sprint(call.Args[0])]
			if verbs := strings.Count(strings.ReplaceAll(text, "%%", ""), "%"); ok && (text == "" || verbs != len(call.Args)-1) {
				t.Errorf("%s: %s gets %d arguments for %q", file, call.Args[0], len(call.Args)-1, text)
			}
		}
	}
}

// Restore either rejects a stored refusal, or the refusal can be sent.
func FuzzStoredRefusal(f *testing.F) {
	for _, r := range []*Refusal{because(operatorsOnly, toBan), because(noSuchJob, "j"), because(operatorsOnly, phrase(len(phrases))), {Reason: 9999}, {}} {
		f.Add(wire.Marshal(r))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var r Refusal
		if wire.Unmarshal(b, &r) != nil {
			return
		}
		s, _ := afterRefusals(4)
		s.Sessions.once(inSession(8), func() Answer { return Answer{} })
		s.Sessions.table.Edit(s.Sessions.table.Len() - 1).Answer.Refusal = &r
		s, err := throughSnapshot(s)
		if errors.Is(err, ErrSnapshot) && !r.known() {
			return
		} else if err != nil {
			t.Fatal(err)
		}
		if got, _ := s.Sessions.Precheck(inSession(8), 0); got.Answer.Error == nil || got.Answer.Error.Code == protocol.CodeOK {
			t.Errorf("%+v was sent as %+v", r, got)
		}
	})
}
