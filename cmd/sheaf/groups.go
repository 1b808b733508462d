package main

import (
	"github.com/sheafgrid/sheaf/addons/boinc"
	"github.com/sheafgrid/sheaf/addons/porting"
	"github.com/sheafgrid/sheaf/addons/python"
	"github.com/sheafgrid/sheaf/addons/slurm"
	"github.com/sheafgrid/sheaf/cmd/sheaf/internal/projects"
)

// appCommand is sheaf app.
type appCommand struct {
	Build   porting.BuildCommand    `cmd:"" help:"Check whether volunteers can run a program."`
	Check   porting.CheckCommand    `cmd:"" help:"Try some tasks of a job here, and see whether the job is ready for volunteers."`
	Publish projects.PublishCommand `cmd:"" help:"Publish a program in a project."`
	Python  python.RuntimeCommand   `cmd:"" help:"Show the runtime for Python scripts."`

	Environment porting.EnvironmentCommand `cmd:"" help:"Build the environment that a job needs, and list its packages."`
}

// importCommand is sheaf import.
type importCommand struct {
	BOINC boinc.ImportCommand `cmd:"" help:"Create a job file from a BOINC project's application." name:"boinc"`
	Slurm slurm.ImportCommand `cmd:"" help:"Create a job file from a Slurm array script."`
}
