package protocol

// PathPrograms is where a cluster says how a program is published (GET, with a ProgramView as the answer).
const PathPrograms = "/v1/programs/"

// ProgramView is GET /v1/programs/{project}/{digest}.
type ProgramView struct {
	Meters []uint16 `json:"meters"` // versions of the meter that it is published with there; each names a contract
}
