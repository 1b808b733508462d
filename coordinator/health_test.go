package coordinator_test

import (
	"encoding/base64"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"
)

func password(token string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte("anybody:"+token))
}

func TestDetailsAreForTheOperator(t *testing.T) {
	c := startNode(t, t.TempDir())
	// A node can lead before its first poll of the members has ended, and has no details to show until then.
	polled := func() bool { return strings.Contains(ask(c, "/health", here).Body.String(), "<dt>Disk") }
	for deadline := time.Now().Add(time.Minute); !polled() && time.Now().Before(deadline); {
		time.Sleep(20 * time.Millisecond)
	}
	for _, k := range []struct {
		name, path, from string
		header           []string
		status           int
		details          bool
	}{
		{"on this machine", "/health", here, nil, 200, true},
		{"a stranger", "/health", elsewhere, nil, 200, false},
		{"through a proxy", "/health", here, []string{"Via", "1.1 proxy"}, 200, false},
		{"a stranger who asks", "/health?details", elsewhere, nil, 401, false},
		{"a wrong password", "/health?details", elsewhere, []string{"Authorization", password("")}, 401, false},
		{"the token", "/health?details", elsewhere, []string{"Authorization", password(c.Info().Metrics)}, 200, true},
	} {
		w := ask(c, k.path, k.from, k.header...)
		if asks := strings.HasPrefix(w.Header().Get("WWW-Authenticate"), "Basic "); w.Code != k.status || asks != (k.status == 401) {
			t.Errorf("%s: status %d, want %d; asks for a password: %t", k.name, w.Code, k.status, asks)
		}
		for _, detail := range []string{"<dt>Program", "<dt>Disk", "<dt>Clock", `id="backup"`, `id="wrong"`} {
			if strings.Contains(w.Body.String(), detail) != k.details {
				t.Errorf("%s: %s is shown: %t", k.name, detail, !k.details)
			}
		}
	}
}

// Each alert names a part of a page, or a panel of the dashboard, that is there.
func TestAlertsLeadSomewhere(t *testing.T) {
	var alerts struct {
		Groups []struct {
			Rules []struct {
				Alert       string
				Annotations struct{ Page, Panel string }
			}
		}
	}
	rules, err := os.ReadFile("../deploy/prometheus/sheaf-alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	dashboard, err := os.ReadFile("../deploy/grafana/sheaf.json")
	if err != nil {
		t.Fatal(err)
	}
	if err := yaml.Unmarshal(rules, &alerts); err != nil || len(alerts.Groups) == 0 {
		t.Fatal(alerts, err)
	}
	c, link := startNode(t, t.TempDir()), regexp.MustCompile(`}}(/[^#]*)#(\w+)$`)
	for _, group := range alerts.Groups {
		for _, r := range group.Rules {
			if to := link.FindStringSubmatch(r.Annotations.Page); to != nil {
				if w := ask(c, to[1], here); w.Code != http.StatusOK || !strings.Contains(w.Body.String(), `id="`+to[2]+`"`) {
					t.Errorf("%s leads to %s, which has no part %s (status %d)", r.Alert, to[1], to[2], w.Code)
				}
			} else if panel := r.Annotations.Panel; panel == "" || !strings.Contains(string(dashboard), `"title": "`+panel+`"`) {
				t.Errorf("%s names neither a page nor a panel that is there: %+v", r.Alert, r.Annotations)
			}
		}
	}
}
