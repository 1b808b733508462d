package protocol

// PathBOINC is where a cluster names the application that it gives to BOINC clients (GET: BOINCApplication).
const PathBOINC = "/v1/boinc"

// MaxBOINCList bounds BOINCApplication.List, in bytes.
const MaxBOINCList = 256 << 10

// Limits of Exchange.Apps and Exchange.GPUs.
const (
	MaxBOINCApps = 256
	MaxGPUs      = 8
)

// BOINCApplication lists the signed programs for BOINC clients. As a request, which only an admin may make, it has every
// coordinator serve them. The programs must have been uploaded as public blobs.
type BOINCApplication struct {
	List      string `json:"list,omitempty" msgpack:"l"` // the text of application.json; missing if the cluster has none
	StartOver bool   `json:"-" msgpack:"s,omitempty"`    // accept a list that attached clients cannot use, as after the loss of the key

	MovedURL string `json:"moved_url,omitempty" msgpack:"-"` // the address of the BOINC project that has moved to the cluster, if any
	MovedKey string `json:"moved_key,omitempty" msgpack:"-"` // the code-signing key that its clients trusted then
}
