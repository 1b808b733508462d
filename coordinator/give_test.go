package coordinator_test

import (
	"encoding/base64"
	"html"
	"io"
	"net/http"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/site/download"
	"github.com/sheafgrid/sheaf/cmd/sheaf/fullnode"
	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Leader and follower each show a line whose pin, address and digest fit what they serve: the program that runs.
func TestEachNodeGivesItsProgram(t *testing.T) {
	offer, err := download.Running()
	if err != nil {
		t.Fatal(err)
	}
	defer offer.Close()
	own, err := os.ReadFile(os.Args[0])
	if err != nil {
		t.Fatal(err)
	}
	first := config(t, "n1")
	first.Bootstrap, first.HTTPS.Encryption, first.Addons = &members.Bootstrap{Anyone: true}, coordinator.EncryptOwn, fullnode.Addons{Downloads: offer}
	n1 := start(t, first)
	defer n1.stop(t)
	n1.members(t, "n1")
	second := joining(t, "n2", n1, invite(t, n1, time.Hour))
	second.Addons = first.Addons
	n2 := start(t, second)
	defer n2.stop(t)
	n2.members(t, "n1", "n2")

	line := regexp.MustCompile(`--pinnedpubkey 'sha256//(\S+)' '(\S+)'.*'([0-9a-f]{64})`)
	for _, n := range []*running{n1, n2} {
		page := html.UnescapeString(ask(n.Coordinator, "/give", elsewhere).Body.String())
		shown := line.FindStringSubmatch(page)
		if shown == nil {
			t.Fatalf("%s shows no line:\n%s", n.cfg.Name, page)
		}
		pin, err := base64.StdEncoding.DecodeString(shown[1])
		if err != nil {
			t.Fatal(err)
		}
		address, _ := protocol.ParseAddress(n.Info().URL)
		client := http.Client{Transport: &http.Transport{TLSClientConfig: address.TLS(time.Now), DisableKeepAlives: true}}
		answer, err := client.Get(shown[2])
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(answer.Body)
		answer.Body.Close()
		if sum := task.Sum(got); err != nil || sum != task.Sum(own) || sum.String() != shown[3] {
			t.Errorf("%s sends %d bytes that are not its program, or not the page's: %v", n.cfg.Name, len(got), err)
		}
		if protocol.Fingerprint(answer.TLS.PeerCertificates[0]) != task.Digest(pin) {
			t.Errorf("%s shows another key than its line pins", n.cfg.Name)
		}
		if w := ask(n.Coordinator, download.Path+"node.key", elsewhere); w.Code != http.StatusNotFound {
			t.Errorf("a file that is not offered: status %d", w.Code)
		}
	}
}
