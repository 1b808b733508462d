package table

import (
	"slices"

	"github.com/sheafgrid/sheaf/task"
)

// Converted reports whether two jobs have the same layers, and only one of them has image version 3. Earlier
// releases repeated the tasks that left links in such a job, and their results directories hold both.
func Converted(a, b *task.JobSpec) bool {
	return a.Image != nil && b.Image != nil && a.Image.Version3 != b.Image.Version3 && slices.Equal(a.Image.Layers, b.Image.Layers)
}
