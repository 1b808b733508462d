package layers

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

const (
	block = 4096 // the unit in which image.Unpack counts disk space

	// spareEntries allows for directories that no part lists: mount points, and the targets of links.
	spareEntries = 256
)

func diskSize(size int64) int64 { return max(block, (size+block-1)/block*block) }

func estimatedSize(m *member) int64 { return m.size }

func (b *builder) checkSize() error {
	var total int64
	for _, m := range b.members {
		total += m.size
	}
	if total > task.MaxImage {
		return b.tooLarge(total)
	}
	return nil
}

func (b *builder) tooLarge(total int64) error {
	return fmt.Errorf("the environment takes at least %s, but the limit is %s; its largest packages are %s; remove packages that tasks do not need, and choose builds without GPU support",
		quantity.BytesText(total), quantity.BytesText(task.MaxImage), b.nameLargest(estimatedSize, quantity.BytesText))
}

func (b *builder) tooManyFiles(total int) error {
	count := func(m *member) int64 { return int64(len(m.files.Listing)) }
	text := func(n int64) string { return quantity.Grouped(uint64(n)) + " files" }
	return fmt.Errorf("the environment has %s, but the limit is %s; its largest packages are %s; remove packages that tasks do not need",
		text(int64(total)), text(image.MaxFiles), b.nameLargest(count, text))
}

func (b *builder) nameLargest(measure func(*member) int64, text func(int64) string) string {
	var names []string
	for _, m := range largestFirst(b.members, measure)[:min(5, len(b.members))] {
		names = append(names, fmt.Sprintf("%s (%s)", m.Name, text(measure(m))))
	}
	return strings.Join(names, ", ")
}

func largestFirst(members []*member, measure func(*member) int64) []*member {
	return slices.SortedStableFunc(slices.Values(members), func(a, b *member) int { return cmp.Compare(measure(b), measure(a)) })
}
