package cli

// Version is the version of this program, or for a build from source, of the release before it. In a release, package
// main replaces it, and sets the two variables below.
var Version = "0.3.0"

var (
	ReleaseKey  string // the minisign public key that signs later releases; if empty, the owner must name a key
	ReleaseFrom string // the URL of the directory with the newest release; if empty, the owner must name it
)
