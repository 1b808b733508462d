package protocol

import "github.com/sheafgrid/sheaf/task"

// PathPrograms is where a cluster says how a program is published (GET, see ProgramPath: ProgramView).
const PathPrograms = "/v1/programs/"

// ProgramPath is that of one program in one project.
func ProgramPath(project string, program task.Digest) string {
	return PathPrograms + project + "/" + program.String()
}

// ProgramView is GET /v1/programs/{project}/{digest}.
type ProgramView struct {
	Meters []uint16 `json:"meters"` // versions of the meter that it is published with there; each names a contract
}
