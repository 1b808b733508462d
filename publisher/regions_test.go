package publisher_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

func TestJobFileRegions(t *testing.T) {
	f := parse(t, smallJob+"regions: {require: [de, no, US-CAL], prefer: [DE-by]}\n")
	if want := (&task.Regions{Require: []task.Region{"DE", "NO", "US-CAL"}, Prefer: []task.Region{"DE-BY"}}); !reflect.DeepEqual(f.Regions, want) {
		t.Errorf("got %+v, want %+v", f.Regions, want)
	}
	if f := parse(t, smallJob); f.Regions != nil {
		t.Errorf("a job that says nothing of regions has %+v", f.Regions)
	}
	for text, want := range map[string]string{
		"regions: {}":                            "no region is specified",
		"regions: DE":                            "{require: [DE, FR], prefer: [SE]}",
		"regions: {require: DE}":                 "[DE, FR]",
		"regions: {require: [Germany]}":          "is not a region",
		"regions: {require: [DE, DE]}":           "named twice",
		"regions: {require: [DE, '']}":           "regions.require",
		"regions: {require: [DE], prefer: [FR]}": "FR is not one of the required regions",
		"regions: {only: [DE]}":                  "require",
	} {
		_, err := publisher.ParseJobFile([]byte(smallJob+text+"\n"), "job.yaml", "/home/me/digits")
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want something with %q", text, err, want)
		}
	}
}
