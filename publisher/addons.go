package publisher

import (
	"context"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/addons/containers/imageplan"
	"github.com/sheafgrid/sheaf/addons/environments"
	"github.com/sheafgrid/sheaf/addons/python/scripts"
	"github.com/sheafgrid/sheaf/publisher/software"
)

// Go programs plan scripts, environments and images without any wiring, so this one file imports the add-ons.

func scriptsOf(j *software.Job) software.Scripts { return scripts.New(j) }

func isImage(path string) bool { return image.Is(path) }

func readImage(ctx context.Context, j *software.Job, tell func(read, all int64)) (*software.Image, error) {
	return imageplan.Read(ctx, j, tell)
}

func executableImage(ctx context.Context, j *software.Job, files map[string][]byte) (*software.Image, error) {
	return imageplan.OfExecutables(ctx, j, files)
}

func imageAdvice(stderr string) string       { return image.Advice(stderr) }
func environmentAdvice(stderr string) string { return environments.Advice(stderr) }
func versionAdvice(stderr string) string     { return environments.VersionAdvice(stderr) }

// ResubmitAdvice is like JobFile.ImportAdvice, for a job on a cluster whose job file is not at hand.
func ResubmitAdvice(stderr string) string { return environments.ResubmitAdvice(stderr) }
