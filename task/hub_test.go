package task_test

import (
	"net/url"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/task"
)

const hubCommit = "0123456789abcdef0123456789abcdef01234567"

func TestAHubFileIsOnlyANameOnTheHub(t *testing.T) {
	good := task.HubFile{Blob: task.Digest{1}, Repository: "lab/Tiny-1.5B_GGUF", Commit: hubCommit, File: "Q8_0/m-00001-of-00002.gguf"}
	var bad []task.HubFile
	for _, text := range []string{"", "../x", "a/..", "/a", "a/", "https://x.test", "a@x.test/b", "a/b?c", "a/b#c", "a/%2e", `a/b\c`, "a/b c", "a/é", "a/" + strings.Repeat("b", 200)} {
		bad = append(bad,
			task.HubFile{Blob: good.Blob, Repository: text, Commit: hubCommit, File: good.File},
			task.HubFile{Blob: good.Blob, Repository: good.Repository, Commit: text, File: good.File},
			task.HubFile{Blob: good.Blob, Repository: good.Repository, Commit: hubCommit, File: text},
		)
	}
	spec := task.JobSpec{Inputs: []task.Input{{Path: "model.gguf", Blob: good.Blob}}}
	for _, f := range bad {
		refusals := slices.Collect((&task.JobSpec{HubFiles: []task.HubFile{f}}).Mistakes())
		if !strings.Contains(refusals[len(refusals)-1].Error(), "on the hub") {
			t.Errorf("a job may name %+v", f)
		}
	}
	foreign := good
	foreign.Blob = task.Digest{2}
	for _, f := range append(bad, good, foreign, good) {
		spec.AddHubFile(f)
	}
	if !slices.Equal(spec.HubFiles, []task.HubFile{good}) {
		t.Errorf("the job lists %+v", spec.HubFiles)
	}
}

func FuzzHubFile(f *testing.F) {
	f.Add("lab/tiny", hubCommit, "a/m.gguf")
	f.Add("a/"+strings.Repeat("b", 198), hubCommit, strings.Repeat("c", 200))
	f.Fuzz(func(t *testing.T, repository, commit, name string) {
		file := task.HubFile{Repository: repository, Commit: commit, File: name}
		if !file.Valid() {
			return
		}
		want := "/" + repository + "/resolve/" + commit + "/" + name
		u, err := url.Parse("https://hub.test" + want)
		if err != nil || u.Host != "hub.test" || path.Clean(u.Path) != want || len(wire.Marshal(&file)) > task.MaxHubFile {
			t.Errorf("%+v leads to %v, %v", file, u, err)
		}
	})
}
