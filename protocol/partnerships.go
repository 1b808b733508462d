package protocol

import "github.com/sheafgrid/sheaf/task"

// Partnerships is the section of a cluster's policy from which its PartnerList is made.
type Partnerships struct {
	// Version is 0 until the first change. It then rises at least as fast as cluster time in seconds, so a cluster that
	// is restored from a backup does not reuse a version.
	Version  uint32      `json:"version" msgpack:"v,omitempty"`
	Changed  task.Millis `json:"changed_ms,omitempty" msgpack:"t,omitempty"`
	Partners []Partner   `json:"partners,omitempty" msgpack:"p,omitempty"`
	Closing  *Closing    `json:"closing,omitempty" msgpack:"c,omitempty"`
}

// ChangePartners ends one agreement, makes or updates another, or does both at once. Only an admin may ask. To accept a
// partner's new key, the request must also remove that partner.
type ChangePartners struct {
	Remove task.ClusterID `msgpack:"r,omitempty"`
	Add    *Partner       `msgpack:"a,omitempty"`
}

// SetClosing publishes a closing notice, or withdraws it if Closing is nil. Only an admin may ask.
type SetClosing struct {
	Closing *Closing `msgpack:"c,omitempty"`
}

// AnnouncedPartners lists all of a cluster's agreements and its closing notice after a change.
type AnnouncedPartners struct {
	Version  uint32    `json:"version"`
	Partners []Partner `json:"partners,omitempty"`
	Closing  *Closing  `json:"closing,omitempty"`
	By       task.Key  `json:"by,omitzero"` // the admin; missing after a restore from a backup
}

func (*AnnouncedPartners) announces() string { return "partners" }
