// Command coreonly shows that the core works without any add-on. In one process, it starts three coordinators and two
// volunteers on loopback, submits a job, verifies the fetched results, and prints their table. It keeps its data in the
// current directory.
//
//	go run -tags noaddons ./lab/coreonly JOBFILE
package main

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"time"

	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/lab/freeport"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/cluster"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/publisher/table"
)

func main() {
	local.Init()
	if len(os.Args) != 2 {
		log.Fatal("usage: coreonly JOBFILE")
	}
	job := must(publisher.LoadChain(os.Args[1]))
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()

	first := startCoordinator(ctx, coordinator.Config{Dir: "n1", Bootstrap: &members.Bootstrap{Anyone: true}})
	for _, dir := range []string{"n2", "n3"} {
		url := startCoordinator(ctx, coordinator.Config{Dir: dir, Join: first})
		startVolunteer(ctx, dir+"-volunteer", url)
	}

	backend := must(cluster.Connect(ctx, cluster.Config{Servers: []string{first}, KeyFile: "publisher.key", Logger: slog.Default()}))
	defer backend.Close()
	id := must(backend.Submit(ctx, job))
	must(backend.Watch(ctx, id, nil))
	check(backend.Fetch(ctx, id, "results"))
	must(publisher.Verify(ctx, "results", publisher.VerifyOptions{}))
	check(must(backend.Table(ctx, id, table.Reader{})).Sheet().WriteCSV(os.Stdout))
}

// startCoordinator runs a node until the process exits, and returns its URL.
func startCoordinator(ctx context.Context, cfg coordinator.Config) string {
	ports := must(freeport.Loopback(2))
	cfg.Listen, cfg.Raft = fmt.Sprint("127.0.0.1:", ports[0]), fmt.Sprint("127.0.0.1:", ports[1])
	cfg.Timing, cfg.Logger = consensus.TimingWAN(), slog.With("node", cfg.Dir)
	node := must(coordinator.Open(ctx, cfg))
	go func() { check(node.Run(context.WithoutCancel(ctx))) }()
	return node.Info().URL
}

// startVolunteer runs an agent with an account of its own until the process exits.
func startVolunteer(ctx context.Context, dir, url string) {
	agent := must(client.Open(client.Config{
		Dir:     dir,
		URLs:    []string{url},
		Rules:   plan.Rules{Cores: 1, Memory: publisher.DefaultMemory, Projects: plan.Projects{AllowAll: true}},
		Sandbox: must(local.NewRunner(log.Printf)),
		Random:  remote.NewRandom(),
		Logger:  slog.With("volunteer", dir),
	}))
	go func() { check(agent.Run(context.WithoutCancel(ctx))) }()
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
