package protocol

import "github.com/sheafgrid/sheaf/task"

// PathPython is where a cluster names its runtime for Python (GET: PythonView).
const PathPython = "/v1/python"

// PythonApp is the app whose newest version, in any project of the operator's, is the cluster's runtime for Python. Like
// every published program, it is signed, in the public log and in backups, and never collected.
const PythonApp = "cluster-python"

// PythonApps are PythonApp, and the apps for the runtimes that add pandas and matplotlib, and then scipy and scikit-learn.
var PythonApps = [...]string{PythonApp, PythonApp + "-data", PythonApp + "-science"}

// PythonLicenseApps hold the license notices that all runtimes share, and those that the large runtimes add. Each is a
// program that does nothing, and has the text in a custom section named "licenses".
var PythonLicenseApps = [...]string{PythonApp + "-licenses", PythonApp + "-science-licenses"}

// LlamaApp is like PythonApp, for the runtime that answers requests with a language model.
const LlamaApp = "cluster-llama"

// PythonView is GET /v1/python.
type PythonView struct {
	Program task.Digest `json:"program,omitzero"` // a public blob; missing where the operator has published none

	// The large runtimes and llama.wasm, in the same way.
	Data    task.Digest `json:"data,omitzero"`
	Science task.Digest `json:"science,omitzero"`
	Llama   task.Digest `json:"llama,omitzero"`

	// The runtimes' license notices, each in the custom section "licenses" of a WebAssembly module.
	Licenses        task.Digest `json:"licenses,omitzero"`
	ScienceLicenses task.Digest `json:"science_licenses,omitzero"`
}

// Runtimes lists the digests in the order of PythonApps.
func (v PythonView) Runtimes() [3]task.Digest { return [...]task.Digest{v.Program, v.Data, v.Science} }
