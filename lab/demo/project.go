package demo

import (
	"context"
	_ "embed"
	"os"
	"path/filepath"
)

const (
	projectName        = "examples" // as in the examples' job files
	projectDescription = "Small experiments that show what donated computers can do, from teaching neural networks to read handwritten digits to counting primes."
)

//go:embed project.png
var projectPicture []byte

// createProject creates the examples' project, with a description and a picture for volunteers to see.
func (d *demo) createProject(ctx context.Context) error {
	file := filepath.Join(d.Dir, "project.png")
	if err := os.WriteFile(file, projectPicture, 0o644); err != nil {
		return err
	}
	for _, args := range [][]string{
		{"project", "create", projectName, "--description", projectDescription},
		{"project", "picture", projectName, file},
	} {
		if _, err := d.Command(ctx, append(args, "--json", "--server", d.Coordinators[1].URL, "--account", d.publisherKey())...); err != nil {
			return err
		}
	}
	return nil
}
