package control

import (
	"context"
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/task"
)

// Finder is a client that can take its owner to a cluster that somebody else has named.
type Finder interface {
	JoinListed(ctx context.Context, q Listed) (Status, error)
	Follow(ctx context.Context, q Follow) (*Succession, error)
	Move(ctx context.Context, to Join) (Status, error)
}

// Listed is a request to join a cluster from a list. Its first three fields are those of a directory.Entry.
type Listed struct {
	URLs      []string       `json:"urls"`
	Key       string         `json:"key,omitempty"`
	Referrer  remote.Network `json:"referrer,omitempty"`
	Allow     []string       `json:"allow"`
	PlainHTTP bool           `json:"plain_http,omitempty"`
}

// Closing is a cluster's verified notice that it is closing or moving.
type Closing struct {
	Cluster   string `json:"cluster"`           // its address, preceded by its name if it has one
	Successor string `json:"successor"`         // likewise
	Message   string `json:"message,omitempty"` // from the operator
	Move      bool   `json:"move"`              // the successor is the same cluster at a new address
	Declined  bool   `json:"declined"`
	Token     string `json:"token"` // changes with the successor, so that an answer cannot apply to a different one
}

// Text summarizes the notice.
func (c *Closing) Text() string {
	if c.Move {
		return fmt.Sprintf("%s is moving to %s.", c.Cluster, c.Successor)
	}
	return fmt.Sprintf("%s is closing, and invites you to continue at %s.", c.Cluster, c.Successor)
}

// Question summarizes the notice, and says how to answer it.
func (c *Closing) Question() string {
	return c.Text() + " To see the details and decide: sheaf client follow"
}

// Follow is a request about a closing notice. Without Accept or Decline, it only asks what following would do.
type Follow struct {
	Cluster   task.ClusterID `json:"cluster,omitzero"` // needed only if several clusters are closing
	Notice    []byte         `json:"notice,omitempty"` // a file with a signed notice that the client may have missed
	Accept    string         `json:"accept,omitempty"` // the Token of the notice that the owner saw
	Decline   bool           `json:"decline,omitempty"`
	Allow     []string       `json:"allow,omitempty"` // the successor's projects
	PlainHTTP bool           `json:"plain_http,omitempty"`
}

// Succession describes what following a notice does.
type Succession struct {
	Closing
	From      task.ClusterID `json:"from"`
	URL       string         `json:"url,omitempty"`     // where the successor showed its key
	NewKey    bool           `json:"new_key,omitempty"` // the cluster moves without its log key
	Joined    bool           `json:"already_joined"`
	Projects  []Project      `json:"projects,omitempty"`
	Suggested []string       `json:"suggested,omitempty"` // projects that match the owner's earlier choices
	ListedAs  string         `json:"listed_as,omitempty"` // the public name that the owner takes along
	Partners  bool           `json:"partners"`            // the owner computes for partners, and so will for the successor's
	Followed  bool           `json:"followed"`
}

// Effects explains to the owner what following does.
func (s *Succession) Effects() []string {
	if s.Move {
		identity := "It is the same cluster, so you keep your account, credit and tasks."
		if s.NewKey {
			identity = "It has your cluster's ID but a new key, as after a restore from a backup. It can act for this machine at the old address, so follow only if you trust it as much."
		}
		return []string{identity, "Your permissions stay as they are, including any for native programs."}
	}
	account := "You keep your account and your limits."
	if s.ListedAs != "" {
		account = fmt.Sprintf("You keep your account, your limits and your public name, %s.", s.ListedAs)
	}
	permissions := "Permissions for the old cluster's named projects and native programs do not carry over."
	if s.Joined {
		permissions = "You already compute for the successor, and your permissions there still apply."
	} else if s.Partners {
		permissions += " Partners stay on, so this machine will also serve the successor's partners."
	}
	return []string{
		fmt.Sprintf("This machine leaves %s. It still delivers finished results, and returns unfinished tasks.", s.Cluster),
		account + " Credit stays with the cluster where you earned it.",
		permissions,
	}
}

// Replacement puts a cluster's successor in its place.
type Replacement struct {
	Old string // its address, or First
	New Join   // with the old cluster's ID, only the URL changes
}

func (s *Replacement) apply(r *plan.Rules) error {
	i := find(r, s.Old)
	if i >= 0 && r.Clusters[i].ID == s.New.ID {
		r.Clusters[i].URL = s.New.URL
		return nil
	}
	leave := Change{Leave: s.Old, EvenIfLast: true} // first, because the successor may have taken over the address
	err := leave.clusters(r)
	if err != nil {
		return err
	}
	superseded := func(c plan.PartnerChoice) bool { return c.ID == s.New.ID }
	r.Partners.Choices = slices.DeleteFunc(slices.Clone(r.Partners.Choices), superseded)
	return s.New.apply(r)
}

// FinderAt is the Finder of the client that is running in a data directory.
type FinderAt string

// JoinListed implements Finder.
func (dir FinderAt) JoinListed(ctx context.Context, q Listed) (Status, error) {
	return post[Status](ctx, string(dir), "/listed", q)
}

// Follow implements Finder.
func (dir FinderAt) Follow(ctx context.Context, q Follow) (*Succession, error) {
	return post[*Succession](ctx, string(dir), "/follow", q)
}

// Move implements Finder.
func (dir FinderAt) Move(ctx context.Context, to Join) (Status, error) {
	return post[Status](ctx, string(dir), "/move", to)
}

// Closings returns the notices that the owner has not answered.
func (s Status) Closings() (open []*Closing) {
	for _, k := range s.Clusters {
		if k.Closing != nil && !k.Closing.Declined {
			open = append(open, k.Closing)
		}
	}
	return open
}
