// Package settings translates between plan.Rules and the names, values and presets that a machine's owner uses in
// commands, in the rules file and on the client's page. It does no I/O.
package settings

import (
	"errors"
	"fmt"
	"math/big"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
)

// Setting is one limit or condition as people read and write it: in the rules' file, in commands and on the page.
type Setting struct {
	Name  string `json:"name"`
	Value string `json:"value"`
	About string `json:"about"`
	List  bool   `json:"-"` // the value is a list, with commas between its elements
}

const anyValue = "any" // sets no limit

// Names lists the settings.
func Names() (names []string) {
	for _, f := range fieldsOf(new(plan.Rules)) {
		names = append(names, f.name)
	}
	return names
}

// Of returns every setting with its value in r.
func Of(r *plan.Rules) (all []Setting) {
	for _, f := range fieldsOf(r) {
		all = append(all, Setting{f.name, f.value, f.about, f.name == "unless_running" || f.name == "hours"})
	}
	return all
}

// Values returns the values of some settings, by name.
func Values(all []Setting) map[string]string {
	values := map[string]string{}
	for _, s := range all {
		values[s.Name] = s.Value
	}
	return values
}

// Choose is like Set, but accepts only "any" for no limit. Set also accepts 0, which older rules files contain.
func Choose(r *plan.Rules, name, value string) error {
	changed := *r
	if err := Set(&changed, name, value); err != nil {
		return err
	}
	if Values(Of(&changed))[name] == anyValue && !strings.EqualFold(quantity.Plain(value), anyValue) {
		return fmt.Errorf("%s: invalid value %.40q: expected 1 or more, or any for no limit", name, value)
	}
	*r = changed
	return nil
}

// Set changes one setting. After an error, r is unchanged.
func Set(r *plan.Rules, name, value string) error {
	changed := *r
	fields := fieldsOf(&changed)
	i := slices.IndexFunc(fields, func(f field) bool { return f.name == name })
	if i < 0 {
		return fmt.Errorf("unknown setting %.40q; the settings are %s", name, strings.Join(Names(), ", "))
	}
	err := fields[i].set(strings.TrimSpace(value))
	if err == nil {
		err = changed.Validate()
	}
	if err != nil {
		return fmt.Errorf("%s: invalid value %.40q: %w", name, value, err)
	}
	*r = changed
	return nil
}

// cacheURL returns the normal form of a cache's address, or "" for a word that turns the cache off.
func cacheURL(value string) (string, error) {
	if on, known := quantity.Yes(value); known && !on || value == "" || strings.EqualFold(value, "none") {
		return "", nil
	}
	address, err := protocol.ParseAddress(value)
	if err != nil && !strings.Contains(value, "/") && strings.ContainsAny(value, ".:") {
		return "", errors.New("expected a URL; add http:// in front")
	}
	u, unparsed := url.Parse(address.Base)
	if err != nil || unparsed != nil {
		return "", errors.New("expected a URL such as http://cache.example.org:7740, or none")
	}
	if port, err := strconv.ParseUint(u.Port(), 10, 16); u.Port() != "" && (err != nil || port == 0) {
		return "", errors.New("expected a port from 1 to 65535")
	}
	return address.String(), nil
}

const leastDisk = 100 // the least room that makes sense, in MiB: a program and its inputs must fit

// whole reads a whole number, perhaps with its unit. none, where it is not empty, stands for 0.
func whole(value, none, unit string, to *int) error {
	value = quantity.Plain(value)
	if none != "" && strings.EqualFold(value, none) {
		*to = 0
		return nil
	}
	n, err := quantity.Whole(strings.TrimSuffix(value, unit))
	if size, wrong := quantity.Bytes(value); err != nil && unit == "MiB" && (wrong == nil || errors.As(wrong, new(quantity.Question))) {
		n, err = new(big.Int).SetUint64(size>>20), wrong
	}
	switch {
	case errors.As(err, new(quantity.Question)):
		return err
	case (err != nil || !n.IsInt64()) && none != "":
		return fmt.Errorf("expected a whole number, or %s", none)
	case err != nil || !n.IsInt64():
		return errors.New("expected a whole number")
	}
	*to = int(n.Int64())
	return nil
}

func yesOrAny(value string) (yes, known bool) {
	if strings.EqualFold(value, anyValue) {
		return true, true
	}
	return quantity.Yes(value)
}

func list(value string) (words []string) {
	for w := range strings.SplitSeq(value, ",") {
		if w = strings.TrimSpace(w); w != "" && w != "none" {
			words = append(words, w)
		}
	}
	return words
}
