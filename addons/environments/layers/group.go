package layers

import (
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/task"
)

const (
	largePackage = 2 << 20 // compressed bytes from which a package gets its own layer
	buckets      = 8       // layers for small conda packages, and as many for small wheels

	// maxLarge allows two layers for each large package, besides the buckets, glibc and the top layer.
	maxLarge = (task.MaxLayers - 2*buckets - 2) / 2
)

// layer lists the cached files whose concatenation is a layer.
type layer struct {
	Name   string
	Frames []frame
	Public bool // all of its packages are
}

// group is the parts that share a layer.
type group struct {
	name   string
	parts  []*part
	public bool
}

// groupMembers assigns packages to layers, lowest first. glibc comes first because compilers install files through its
// links. Wheels come last, so that their files replace those of conda packages, as they do when pip installs them.
func groupMembers(members []*member) (groups []group) {
	compressed := func(m *member) int64 { return m.files.Frame.Size }
	large := map[*member]bool{}
	for i, m := range largestFirst(members, compressed) {
		large[m] = i < maxLarge && compressed(m) >= largePackage
	}
	var conda, wheels []*member
	for _, m := range members {
		switch {
		case len(m.files.Listing) == 0:
		case m.recipe.isWheel():
			wheels = append(wheels, m)
		case m.Name == sysrootPackage:
			groups = append(groups, groupOf([]*member{m}))
		default:
			conda = append(conda, m)
		}
	}
	return slices.Concat(groups, spread(conda, large), spread(wheels, large))
}

// spread gives large packages their own layers. Their bytecode is separate, since it may change with every release of
// Python. A small package's layer depends only on its name, so adding a package leaves the other layers alone.
func spread(members []*member, large map[*member]bool) (groups []group) {
	var small [buckets][]*member
	for _, m := range members {
		if !large[m] {
			i := task.Sum([]byte(m.Name))[0] % buckets
			small[i] = append(small[i], m)
			continue
		}
		groups = append(groups, group{m.Name, []*part{m.files}, m.isPublic()})
		if m.bytecode != nil {
			groups = append(groups, group{"bytecode of " + m.Name, []*part{m.bytecode}, m.isPublic()})
		}
	}
	for _, bucket := range small {
		if len(bucket) > 0 {
			groups = append(groups, groupOf(bucket))
		}
	}
	return groups
}

func groupOf(members []*member) group {
	g := group{name: members[0].Name, public: true}
	if len(members) > 1 {
		g.name += fmt.Sprintf(" and %d more", len(members)-1)
	}
	for _, m := range members {
		g.public = g.public && m.isPublic()
		g.parts = append(g.parts, m.files)
		if m.bytecode != nil {
			g.parts = append(g.parts, m.bytecode)
		}
	}
	return g
}
