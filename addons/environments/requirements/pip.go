package requirements

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/environments/index"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

var (
	comment    = lazyregexp.New(`(^|\s)#.*`)
	hashOption = lazyregexp.New(`\s--hash[=\s]+sha256:([0-9a-f]{64})`)
	nextOption = lazyregexp.New(`\s+(--[a-z]|-[fi]\s)`)
	pipOption  = lazyregexp.New(`^(--[\w-]+|-\w)[=\s]*(.*)$`)
	unsetName  = lazyregexp.New(`\$\{(\w+)\}`)
	// pipTable matches the heading that "pip list" prints.
	pipTable = lazyregexp.New(`^\s*Package\s+Version.*\n-[- ]+\n`)
	tableRow = lazyregexp.New(`(?m)^(\S+) +(\d\S*) *$`)
)

// pipText adds the contents of a requirements.txt to a list.
func (r *reader) pipText(ctx context.Context, path, text string, list *[]Requirement) error {
	if pipTable.MatchString(text) {
		text = tableRow.ReplaceAllString(pipTable.ReplaceAllString(text, "\n\n"), "$1==$2")
	}
	var joined strings.Builder
	for i, line := range strings.Split(text+"\n", "\n") {
		line, continued := strings.CutSuffix(strings.TrimRight(comment.ReplaceAllString(line, ""), " \t"), `\`)
		joined.WriteString(line)
		if continued {
			continue
		}
		err := r.pipLine(ctx, filepath.Dir(path), joined.String(), list)
		if err != nil {
			return fmt.Errorf("%s:%d: %w", path, i+1, err)
		}
		joined.Reset()
	}
	return nil
}

func (r *reader) pipLine(ctx context.Context, dir, line string, list *[]Requirement) error {
	line = strings.TrimSpace(index.Expand(comment.ReplaceAllString(line, "")))
	if m := unsetName.FindStringSubmatch(line); m != nil {
		return fmt.Errorf("the environment variable %s is not set; set it and try again", m[1])
	}
	var hashes []string
	for _, m := range hashOption.FindAllStringSubmatch(line, -1) {
		hashes = append(hashes, m[1])
	}
	for part := range strings.Lines(nextOption.ReplaceAllString(hashOption.ReplaceAllString(line, ""), "\n$1")) {
		var err error
		if m := pipOption.FindStringSubmatch(strings.TrimSpace(part)); m != nil {
			err = r.pipOption(ctx, dir, m[1], strings.Trim(m[2], `"'`), list)
		} else {
			err = r.require(ctx, dir, part, hashes, list)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) pipOption(ctx context.Context, dir, option, value string, list *[]Requirement) error {
	address := index.Locate(dir, value)
	switch option {
	case "-r", "--requirement":
		return r.include(ctx, address, list)
	case "-c", "--constraint":
		return r.include(ctx, address, &r.Constraints)
	case "-e", "--editable":
		if !sourceSign.MatchString(value) && !bySource.MatchString(value) {
			value = "./" + value
		}
		return r.require(ctx, dir, value, nil, list)
	case "-i", "--index-url":
		r.Indexes.Indexes = slices.Insert(r.Indexes.Indexes, 0, index.Index{URL: address, Default: true})
	case "--extra-index-url":
		r.Indexes.Indexes = append(r.Indexes.Indexes, index.Index{URL: address})
	case "-f", "--find-links":
		r.Indexes.FindLinks = append(r.Indexes.FindLinks, address)
	case "--trusted-host":
		r.Indexes.TrustedHosts = append(r.Indexes.TrustedHosts, value)
	case "--no-index":
		r.Indexes.NoIndex = true
	case "--pre":
		r.Prereleases = true
		return r.pipLine(ctx, dir, value, list)
	case "--prefer-binary", "--only-binary", "--no-binary", "--require-hashes", "--use-feature", "--no-build-isolation", "--no-cache-dir":
		r.note("Ignored these pip options: %s.", option)
	default:
		return fmt.Errorf("the option %s is not supported; remove it", option)
	}
	return nil
}

func (r *reader) include(ctx context.Context, path string, list *[]Requirement) error {
	switch {
	case path == "":
		return errors.New("expected a file name after the option")
	case index.IsRemote(path):
		return fmt.Errorf("cannot include a file from %s; download it, and include the copy", index.Redact(path))
	case r.seen[inclusion{path: path, list: list}]:
		return nil
	case len(r.seen) >= maxFiles:
		return fmt.Errorf("more than %d files are included; merge some of them", maxFiles)
	}
	r.seen[inclusion{path: path, list: list}] = true
	text, err := readText(ctx, path)
	if err != nil {
		return err
	}
	return r.pipText(ctx, path, text, list)
}

func (r *reader) require(ctx context.Context, dir, text string, hashes []string, list *[]Requirement) error {
	q, err := parseRequirement(dir, text)
	if err != nil {
		return err
	}
	q.Hashes = hashes
	return r.add(ctx, q, list)
}
