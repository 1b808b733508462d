package lines

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/lab/kernels"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

var megabytes = flag.Int("megabytes", 8, "size of the result")

// A volunteer on 5 Mbit/s returns one result to coordinators in three regions.
func TestLargeResultCrossesLongLines(t *testing.T) {
	needLong(t)
	c := startCluster(t, distant(t, 4, 85*time.Millisecond, 0.01), "wan")
	c.volunteers.limit(t, 5, 200*time.Millisecond)
	job := fmt.Sprintf("project: p\nprogram: noise.wasm\nargs: [%[1]d000000]\nsplit: {range: {to: 1, step: 1}}\ncheck: {replicate: 1}\nlimits: {output: %[1]dMiB}\n", *megabytes)
	for name, content := range map[string][]byte{"noise.wasm": kernels.Noise(), "job.yaml": []byte(job)} {
		if err := os.WriteFile(filepath.Join(c.Dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	submit := c.start(c.nodes[0], "submit", "job", "submit", "job.yaml", "--public", "--json", "--server", c.address.String())
	var id task.JobID
	if err := id.UnmarshalText([]byte(c.awaitOutput(submit, `"job":"\w+`)[len(`"job":"`):])); err != nil {
		t.Fatal(err)
	}
	c.finish(c.start(c.volunteers, "preset", "client", "preset", "max", "--data", "v"))
	c.finish(c.start(c.volunteers, "set", "client", "set", "others_percent=any", "--data", "v"))
	client := c.start(c.volunteers, "volunteer", "client", "run", "--data", "v", "--join", c.address.String(), "--allow", "all", "--page", "off", "--cores", "1")
	c.Clients = append(c.Clients, client)

	began, r := time.Now(), c.remote()
	limit := 3*time.Minute + time.Duration(*megabytes)*25*time.Second
	var view protocol.JobView
	for ; view.State != "done"; time.Sleep(5 * time.Second) {
		if err := r.GetJSON(t.Context(), protocol.JobPath(id), &view, nil); err != nil || time.Since(began) > limit {
			t.Fatalf("after %s the job is %q (%v)", time.Since(began).Round(time.Second), view.State, err)
		}
	}
	t.Logf("a result of %d MB was accepted after %s", *megabytes, time.Since(began).Round(time.Second))
	var uploaded, copied float64
	for i := range c.nodes {
		in, out := c.metric(i, "sheaf_client_received_bytes_total")/1e6, c.metric(i, "sheaf_peer_sent_bytes_total")/1e6
		t.Logf("n%d: %.1f MB from clients, %.1f MB to peers, term %v, leads: %v", i+1, in, out, c.metric(i, "sheaf_term"), c.metric(i, "sheaf_leads") == 1)
		uploaded, copied = uploaded+in, copied+out
	}
	size := float64(*megabytes)
	if errors := view.ErrorsText(func(n int) string { return fmt.Sprint(n) }); errors != "" {
		t.Errorf("the job ended with %s", errors)
	}
	if uploaded < size || uploaded > 1.1*size+2 || copied < size || copied > 2.2*size+4 {
		t.Errorf("%.1f MB were uploaded and %.1f MB copied; want the result uploaded once, and copied at most once to each peer", uploaded, copied)
	}
}
