package cli

import (
	"fmt"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher"
)

// importResult is the JSON answer of sheaf import. It has either the import and its job file, or the obstacles.
type importResult struct {
	Import    any      `json:"import,omitempty"`
	JobFile   string   `json:"job_file,omitempty"`
	Obstacles []string `json:"obstacles,omitempty"`
	OK        bool     `json:"ok"`
}

// RefuseImport prints why something, such as a "script", cannot be imported, and returns the command's error.
func RefuseImport(a *terminal.Terminal, what string, obstacles []string) error {
	a.Print(importResult{Obstacles: obstacles})
	a.Say("This %s cannot be imported as it is. Nothing was written.", what)
	SayPoints(a, obstacles)
	return terminal.Told(terminal.ExitInvalid)
}

// ConfirmImport checks the job file that an importer has written, and prints the importer's report for --json.
func ConfirmImport(a *terminal.Terminal, path string, report any) error {
	if _, err := publisher.Load(path); err != nil {
		return fmt.Errorf("%s was written, but needs manual editing: %w", path, err)
	}
	a.Print(importResult{OK: true, JobFile: path, Import: report})
	return nil
}

// SayPoints prints a bulleted list.
func SayPoints(a *terminal.Terminal, points []string) {
	for _, p := range points {
		a.Say("%s", terminal.Fold("  * ", terminal.Printable(p)))
	}
}
