// Package scripts tells the publisher's planner what a job's scripts need. It chooses between WebAssembly and a native
// environment, bundles each script with its modules, predicts the arguments, paths and variables that it uses, and gives
// advice on missing software. Scripts in R and bash get only an environment and a bundle.
package scripts

import (
	"context"
	"os"

	"github.com/sheafgrid/sheaf/addons/python/pysource"
	"github.com/sheafgrid/sheaf/publisher/cpython"
	"github.com/sheafgrid/sheaf/publisher/software"
)

// Job implements software.Scripts. It is not safe for concurrent use.
type Job struct {
	software.Job
	simplified string // the result of code, once it is known
}

// code returns the job's script and modules, prepared for searching. It returns "" if the program is not in Python.
func (j *Job) code(ctx context.Context) string {
	if j.simplified == "" {
		j.simplified = pysource.Code(j.sources(ctx))
	}
	return j.simplified
}

// sources reads the job's script, if it has one, and the modules that it imports. Errors are left for Bundle to report.
func (j *Job) sources(ctx context.Context) (main []byte, modules [][]byte) {
	file := j.Local(j.Main.Name)
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() || !cpython.IsScript(j.Main.Name) {
		return nil, nil
	}
	script, err := j.readScript(ctx, j.Main.Name, nil)
	if err != nil {
		return nil, nil
	}
	return script.Sources()
}
