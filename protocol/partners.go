package protocol

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/sheafgrid/sheaf/task"
)

// The routes of a cluster's partner list.
const (
	PathPartners       = "/v1/partners"        // GET: PartnerList
	PathSignedPartners = "/v1/partners/signed" // GET: the same list, signed with the key of the public log
)

// Limits of a partner list.
const (
	MaxPartners       = 16
	MaxLentPercent    = 80       // the sum of all partners' shares
	MaxClusterURLs    = 5        // in a ClusterRef
	MaxClosingMessage = 500      // characters
	MaxPartnerList    = 64 << 10 // bytes, including the signature
)

// ClusterRef identifies a cluster, and says where to find it. Any cluster can claim any ID, so two references mean the
// same cluster only if their keys are equal.
type ClusterRef struct {
	ID   task.ClusterID `json:"id" msgpack:"i"`
	Name string         `json:"name,omitempty" msgpack:"n,omitempty"`
	URLs []string       `json:"urls" msgpack:"u,omitempty"` // of its coordinators
	Key  string         `json:"key" msgpack:"k"`            // of its public log, as ID+HASH+KEY
}

// Partner is an agreement to lend volunteers to another cluster.
type Partner struct {
	Cluster ClusterRef `json:"cluster" msgpack:"c"`

	// Share is the percentage of a volunteer's time that the partner gets even while there is work at home. Every
	// partner also gets idle time.
	Share uint8 `json:"share_percent" msgpack:"s,omitempty"`
}

// Closing announces that a cluster is closing or moving, and names the cluster that its volunteers may follow.
type Closing struct {
	Successor ClusterRef `json:"successor" msgpack:"s"`
	Message   string     `json:"message,omitempty" msgpack:"m,omitempty"`
}

// PartnerList is the part of a cluster's policy that concerns other clusters.
type PartnerList struct {
	Cluster  ClusterRef  `json:"cluster"` // the cluster that publishes the list
	Version  uint32      `json:"version"` // rises with each change of Partners or Closing
	Changed  task.Millis `json:"changed_ms,omitempty"`
	Partners []Partner   `json:"partners"`
	Closing  *Closing    `json:"closing,omitempty"`
}

// Label returns the cluster's name, or its address if it has no name.
func (c *ClusterRef) Label() string {
	if c.Name != "" || len(c.URLs) == 0 {
		return cmp.Or(c.Name, c.ID.String())
	}
	address, _, _ := strings.Cut(c.URLs[0], "#")
	_, address, _ = strings.Cut(address, "://")
	return strings.TrimRight(address, "/")
}

// Terms describes what the partner gets.
func (p *Partner) Terms() string {
	if p.Share == 0 {
		return "idle time"
	}
	return fmt.Sprintf("%d%% plus idle time", p.Share)
}

// Check rejects a reference that is incomplete, too large or unfit for display.
func (c *ClusterRef) Check() error {
	const keyLength = 32 + 1 + 8 + 1 + 44
	switch {
	case c.ID.IsZero():
		return errors.New("the cluster ID is missing")
	case len(c.Key) != keyLength || !strings.HasPrefix(c.Key, c.ID.String()+"+") || !isPlainASCII(c.Key):
		return fmt.Errorf("%.100q is not a log key of cluster %s", c.Key, c.ID)
	case len(c.URLs) == 0 || len(c.URLs) > MaxClusterURLs:
		return fmt.Errorf("cluster %s has %d addresses; expected 1 to %d", c.ID, len(c.URLs), MaxClusterURLs)
	}
	for _, text := range c.URLs {
		_, err := ParseAddress(text)
		if err != nil {
			return err
		}
		if !isPlainASCII(text) {
			return fmt.Errorf("%q is %w: it may contain only ASCII letters, digits and %s", text, ErrBadAddress, plainPunctuation)
		}
	}
	return CheckLine("cluster name", c.Name, MaxNameLength)
}

// plainPunctuation is allowed in addresses and keys. JSON escapes none of it, so every valid list fits MaxPartnerList
// and a log entry. Nor can it split a list of addresses, or start a shell command.
const plainPunctuation = "-._~:/#[]%=+"

func isPlainASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool {
		alphanumeric := 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9'
		return !alphanumeric && !strings.ContainsRune(plainPunctuation, r)
	})
}

// CheckLine rejects text that is not a single printable line of at most limit characters.
func CheckLine(what, text string, limit int) error {
	if !utf8.ValidString(text) {
		return fmt.Errorf("%s: the text is not valid UTF-8", what)
	}
	if n := utf8.RuneCountInString(text); n > limit {
		return fmt.Errorf("%s: the text has %d characters, but the limit is %d", what, n, limit)
	}
	for _, r := range text {
		if !IsNameRune(r) {
			return fmt.Errorf("%s: the character %q is not printable", what, r)
		}
	}
	return nil
}

// Check rejects a list that no honest cluster would publish.
func (l *PartnerList) Check() error {
	return cmp.Or(l.Cluster.Check(), CheckPartners(l.Cluster.ID, l.Partners), l.Closing.Check())
}

// CheckPartners rejects agreements that the cluster lender cannot make.
func CheckPartners(lender task.ClusterID, partners []Partner) error {
	if len(partners) > MaxPartners {
		return fmt.Errorf("%d partners are listed, but the limit is %d", len(partners), MaxPartners)
	}
	lent := 0
	for i, p := range partners {
		err := p.Cluster.Check()
		switch {
		case err != nil:
			return fmt.Errorf("partner %d: %w", i+1, err)
		case p.Cluster.ID == lender:
			return errors.New("a cluster cannot be its own partner")
		case slices.ContainsFunc(partners[:i], func(other Partner) bool { return other.Cluster.ID == p.Cluster.ID }):
			return fmt.Errorf("cluster %s is listed twice", p.Cluster.ID)
		}
		lent += int(p.Share)
	}
	if lent > MaxLentPercent {
		return fmt.Errorf("the partners' shares add up to %d%%, but the limit is %d%%", lent, MaxLentPercent)
	}
	return nil
}

// Check rejects a notice that is incomplete or unfit for display. A nil notice is valid.
func (c *Closing) Check() error {
	if c == nil {
		return nil
	}
	err := c.Successor.Check()
	if err != nil {
		return fmt.Errorf("successor: %w", err)
	}
	return CheckLine("message", c.Message, MaxClosingMessage)
}
