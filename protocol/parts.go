package protocol

import (
	"fmt"

	"github.com/sheafgrid/sheaf/task"
)

// PartSize is the most bytes of a blob that one request for a part may ask for. Clients cut downloads at multiples of
// it, so that a cache sees the same URLs from all of them.
const PartSize = 1 << 20

// PartPattern is PartPath as a route.
const PartPattern = PathBlobs + "{digest}/parts/{offset}/{length}"

// PartPath is where to GET length bytes of a public blob from offset on, or fewer if the blob ends first. HeaderSize in
// the response is the size of the whole blob.
//
// A part has a URL of its own so that it can be compressed: in HTTP, a Range counts bytes after compression.
func PartPath(blob task.Digest, offset, length int64) string {
	return fmt.Sprintf("%s%s/parts/%d/%d", PathBlobs, blob, offset, length)
}
