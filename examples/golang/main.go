// Command golang runs a job or a chain, on the cluster that SHEAF_SERVER names or else on this machine.
package main

import (
	"context"
	"log"
	"os"

	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/cluster"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/publisher/table"
)

func main() {
	local.Init()
	ctx := context.Background()
	var backend publisher.Backend
	if server := os.Getenv("SHEAF_SERVER"); server != "" {
		backend = must(cluster.Connect(ctx, cluster.Config{Servers: []string{server}}))
	} else {
		backend = must(local.New(local.Config{}))
	}
	defer backend.Close()

	for _, path := range os.Args[1:] {
		id := must(backend.Submit(ctx, must(publisher.LoadChain(path))))
		log.Println("result root:", must(backend.Watch(ctx, id, nil)).Root)
		if err := must(backend.Table(ctx, id, table.Reader{})).Sheet().WriteCSV(os.Stdout); err != nil {
			log.Fatal(err)
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatalf("%v (%s)", err, publisher.CodeOf(err))
	}
	return value
}
