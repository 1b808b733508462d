package protocol

import "github.com/sheafgrid/sheaf/task"

// PathPython is where a cluster names its runtime for Python (GET: PythonView).
const PathPython = "/v1/python"

// PythonApp is the app whose newest version, in any project of the operator's, is the cluster's runtime for Python. Like
// every published program, it is signed, in the public log and in backups, and never collected.
const PythonApp = "cluster-python"

// PythonView is GET /v1/python.
type PythonView struct {
	Program task.Digest `json:"program,omitzero"` // a public blob; missing where the operator has published none
}
