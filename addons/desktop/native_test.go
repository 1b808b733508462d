package desktop

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
)

func TestUpdateDoesNotRestoreWithdrawnConsent(t *testing.T) {
	args := strings.Fields("client --allow all --data dir --allow-native=a,b --allow-native c -v")
	if got, want := strings.Join(withoutPermissions(args), " "), "client --data dir -v"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// joinedClient accepts every change, and then reports these projects as native.
type joinedClient struct {
	control.Machine
	native []string
}

func (joinedClient) Change(context.Context, control.Change) error { return nil }

func (c joinedClient) Status() control.Status {
	return control.Status{Rules: control.Rules{Native: c.native}}
}

// Only the running client may know that the joined cluster is its first one, whose projects have no address.
func TestJoinNamesNativeProjectsAsTheClientDoes(t *testing.T) {
	for want, native := range map[string][]string{"p": {"p", "p@b.test"}, "p@a.test": {"p", "p@a.test"}} {
		c := joinCommand{URL: "https://a.test", Weight: 1}
		c.Data = t.TempDir()
		listener, err := control.Listen(c.Data)
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		served := make(chan error)
		go func() { served <- control.Serve(ctx, listener, joinedClient{native: native}) }()
		var out bytes.Buffer
		err = c.add(&app{Stdout: &out, Context: ctx}, control.Status{}, control.Join{URL: c.URL, Native: []string{"p"}}, "")
		stop()
		<-served
		if err != nil || !strings.Contains(out.String(), "deny "+want+" --native") {
			t.Errorf("want the name %s, got %v:\n%s", want, err, &out)
		}
	}
}
