package page_test

import (
	"context"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/sandbox"
)

func TestPageClaimsNoProtectionWithoutEvidence(t *testing.T) {
	for want, protection := range map[string]func(context.Context) (sandbox.Protection, error){
		"A test task could not run": sandbox.Runner{}.Protection,
		"could not be tested":       func(context.Context) (sandbox.Protection, error) { return sandbox.Protection{}, nil },
	} {
		p, base, browser := open(t, &machine{})
		p.Protection = protection
		_, text := get(t, browser, base+"/log")
		if !strings.Contains(text, want) || strings.Contains(text, "blocked") {
			t.Errorf("want %q in:\n%s", want, text)
		}
	}
}
