package page_test

import (
	"html"
	"net/url"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/settings"
)

// formOf returns what a browser would send for a page's untouched fields.
func formOf(page string) url.Values {
	form := url.Values{}
	for _, m := range regexp.MustCompile(`<input [^>]*name="(\w+)" value="([^"]*)"[^>]*>`).FindAllStringSubmatch(page, -1) {
		if !strings.Contains(m[0], "checkbox") || strings.Contains(m[0], " checked") {
			form.Add(m[1], html.UnescapeString(m[2]))
		}
	}
	for _, m := range regexp.MustCompile(`<select [^>]*name="(\w+)">.*<option value="([^"]*)" selected`).FindAllStringSubmatch(page, -1) {
		form.Add(m[1], html.UnescapeString(m[2]))
	}
	return form
}

func TestSavingOneLimitChangesNothingElse(t *testing.T) {
	m := &machine{settings.Usual(&here)}
	_, base, browser := open(t, m)
	_, page := get(t, browser, base+"/limits")
	form := formOf(page)
	for _, name := range settings.Names() {
		if !form.Has(name) {
			t.Errorf("the form has no field %s", name)
		}
	}

	meanwhile := []control.Setting{{Name: "hours", Value: "22-6"}, {Name: "on_battery", Value: "50"}, {Name: "keep_awake", Value: "yes"}}
	must(t, m.Change(t.Context(), control.Change{Set: meanwhile}))
	want := m.rules
	want.Disk = 2 << 30
	form.Set("disk_mib", "2048")
	r, err := browser.PostForm(base+"/limits", form)
	must(t, err)
	must(t, r.Body.Close())
	if !reflect.DeepEqual(m.rules, want) {
		t.Errorf("got  %+v\nwant %+v", m.rules, want)
	}
}
