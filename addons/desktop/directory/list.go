// Package directory reads join links and lists of clusters, and asks the listed clusters to describe themselves.
//
// Anybody can publish a list, so nothing in one is trusted. Its addresses are called under remote.Config.Referrer, and
// no keys are sent to them.
package directory

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/text/textfile"
	"github.com/sheafgrid/sheaf/protocol"
)

const (
	maxEntries = 100
	maxBytes   = 512 << 10
	maxProblem = 400 // bytes of an error message, which may quote a stranger
)

// Entry says where to find a cluster.
type Entry struct {
	URLs     []string       // to try in order
	Key      string         // the log key that the cluster must have; empty accepts any
	Referrer remote.Network // where the list came from; zero if the owner typed the address
}

// Has reports whether one of the entry's URLs is an address, ignoring the scheme and fingerprint.
func (e Entry) Has(address string) bool {
	return slices.ContainsFunc(e.URLs, func(url string) bool { return Short(url) == Short(address) })
}

// Short returns an address without its scheme and fingerprint.
func Short(url string) string { return control.PartnerAddress(url) }

// List is a list of clusters.
type List struct {
	Entries []Entry
	Skipped []string // describes each invalid entry
}

// Find returns the entry that has an address. It leaves out the entry's other addresses, which the owner did not choose.
func (l *List) Find(address string) (Entry, error) {
	for _, e := range l.Entries {
		e.URLs = slices.DeleteFunc(slices.Clone(e.URLs), func(url string) bool { return Short(url) != Short(address) })
		if len(e.URLs) > 0 {
			return e, nil
		}
	}
	return Entry{}, fmt.Errorf("the list has no cluster at %s; give one of its addresses, such as %s", address, Short(l.Entries[0].URLs[0]))
}

// rawEntry is the part of a protocol.ClusterRef that a list must get right. Names come from the clusters themselves.
type rawEntry struct {
	URLs []string `json:"urls"`
	Key  string   `json:"key"`
	line int      // zero in JSON
}

// Parse reads a partner list, as JSON or in its signed form, or text with one address per line.
func Parse(file []byte, from remote.Network) (*List, error) {
	raw, err := split(file)
	switch {
	case err != nil:
		return nil, err
	case len(raw) == 0:
		return nil, errors.New("the list names no clusters; it needs one address per line, such as https://hub.example:7710")
	case len(raw) > maxEntries:
		return nil, fmt.Errorf("the list has %d entries, but the limit is %d; ask its publisher to split it", len(raw), maxEntries)
	}
	list := new(List)
	for i, r := range raw {
		urls, err := r.addresses()
		repeats := func(e Entry) bool { return e.Key == r.Key && slices.Equal(e.URLs, urls) }
		switch {
		case err != nil && r.line > 0:
			list.Skipped = append(list.Skipped, fmt.Sprintf("line %d: %s", r.line, problem(err)))
		case err != nil:
			list.Skipped = append(list.Skipped, fmt.Sprintf("entry %d: %s", i+1, problem(err)))
		case !slices.ContainsFunc(list.Entries, repeats):
			list.Entries = append(list.Entries, Entry{URLs: urls, Key: r.Key, Referrer: from})
		}
	}
	if len(list.Entries) == 0 {
		return nil, fmt.Errorf("the list has no valid entries (%s); correct it, or tell its publisher", list.Skipped[0])
	}
	return list, nil
}

// Text undoes what an editor or a mail program does to a file: it returns UTF-8 with Unix line ends, and without blank
// lines at the end.
func Text(file []byte) ([]byte, error) {
	text, err := textfile.Decode(file)
	if err != nil {
		return nil, err
	}
	return []byte(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(strings.TrimRight(string(text), " \t\r\n")) + "\n"), nil
}

func split(file []byte) (raw []rawEntry, err error) {
	text, err := Text(file)
	if err != nil {
		return nil, err
	}
	start := bytes.TrimLeft(text, " \t\n")
	document, signed := bytes.CutPrefix(start, []byte(publiclog.PartnersHeading+"\n"))
	switch {
	case signed:
		_, err := publiclog.OpenPartners(start)
		var wrong *publiclog.Wrong
		if errors.As(err, &wrong) {
			err = wrong.Cause()
		}
		if err != nil {
			return nil, err
		}
		body, _, _ := bytes.Cut(document, []byte("\n\n"))
		return splitJSON(body)
	case bytes.HasPrefix(start, []byte("{")):
		return splitJSON(text)
	case bytes.HasPrefix(start, []byte("<")):
		return nil, errors.New("this is a web page, not a list of clusters; use a cluster's address, or a plain text file with one address per line")
	}
	for i, line := range strings.Split(string(text), "\n") {
		line, _, _ = strings.Cut(" "+strings.ReplaceAll(line, "\t", " "), " #") // a fingerprint's # follows no space
		if strings.TrimSpace(line) != "" {
			raw = append(raw, rawEntry{URLs: []string{line}, line: i + 1})
		}
	}
	return raw, nil
}

func splitJSON(text []byte) (raw []rawEntry, err error) {
	var list struct {
		Cluster  *rawEntry
		Partners []struct{ Cluster rawEntry }
		Closing  *struct{ Successor rawEntry }
	}
	err = json.Unmarshal(text, &list)
	if err != nil {
		return nil, fmt.Errorf("the JSON is not in the format of %s: %s", protocol.PathPartners, problem(err))
	}
	if list.Cluster != nil {
		raw = append(raw, *list.Cluster)
	}
	for _, p := range list.Partners {
		raw = append(raw, p.Cluster)
	}
	if list.Closing != nil {
		raw = append(raw, list.Closing.Successor)
	}
	return raw, nil
}

// addresses validates the entry, and returns its addresses in full.
func (r rawEntry) addresses() (urls []string, err error) {
	if len(r.URLs) == 0 || len(r.URLs) > protocol.MaxClusterURLs {
		return nil, fmt.Errorf("it has %d addresses; expected 1 to %d", len(r.URLs), protocol.MaxClusterURLs)
	}
	for _, text := range r.URLs {
		guesses, _, err := Guess(text)
		if err != nil {
			return nil, fmt.Errorf("%+.80q is not a valid cluster address", strings.TrimSpace(text))
		}
		urls = append(urls, guesses...)
	}
	return urls[:min(len(urls), protocol.MaxClusterURLs)], protocol.CheckLine("key", r.Key, 100)
}

func problem(err error) string { return quantity.Clip(quantity.Printable(err.Error()), maxProblem) }
