package models

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/indexing"
)

// maxGGUF is what a task's inputs may total, less the room for its requests.
const maxGGUF = 2<<30 - indexing.MaxLineRange

// GGUF returns the model for a file of requests. name is a file, relative to dir, or else a Ref to a repository.
func (s *Store) GGUF(ctx context.Context, dir, name string) (found software.Models, _ error) {
	local := software.Local(dir, name)
	info, missing := os.Stat(local)
	ref, err := Parse(name)
	switch {
	case missing == nil && info.IsDir():
		err = errors.New("it is a directory; name a GGUF file, which llama.cpp's convert_hf_to_gguf.py can make")
	case missing == nil:
		err = checkSize(info.Size())
	case err != nil || ref.File == "" && isGGUF(name):
		err = errors.New("there is no such file, and it is not the name of a repository, such as OWNER/NAME")
	default:
		rev, err := s.fetch(ctx, ref, func(all revision) ([]file, error) { return chooseGGUF(all, ref.File) })
		if err != nil {
			return found, err
		}
		local, found.Pinned = filepath.Join(s.Cache, rev.path(ref, rev.Files[0])), []software.Package{rev.pin(ref)}
		found.Public = rev.publicDigests()
	}
	found.Inputs = []software.Input{{Path: "model.gguf", File: local}}
	return found, err
}

func isGGUF(name string) bool { return strings.EqualFold(path.Ext(name), ".gguf") }

func checkSize(size int64) error {
	if size > maxGGUF {
		return fmt.Errorf("the model is too large for the sandbox: it has %s; choose a smaller one, or weights with fewer bits", quantity.Excess(size, maxGGUF))
	}
	return nil
}

// companion matches the files that only help a model: projectors for pictures, draft heads and calibration data.
var companion = lazyregexp.New(`mmproj|imatrix|(mtp|dflash|dspark|eagle3)-`)

// chooseGGUF returns the one file whose name matches the pattern, or has it as a whole word. Without a pattern, it prefers
// the fastest weights, and takes others only if it knows that the repository has none of those that fit.
func chooseGGUF(rev revision, pattern string) ([]file, error) {
	var names []string
	for _, f := range rev.Files {
		if isGGUF(f.Name) && (f.Name == pattern || !companion.MatchString(path.Base(f.Name))) {
			names = append(names, f.Name)
		}
	}
	wanted := []string{cmp.Or(pattern, "Q8_0")}
	switch {
	case names == nil:
		return nil, errors.New("the repository has no GGUF file; name one that does, or convert the model with llama.cpp's convert_hf_to_gguf.py")
	case slices.Contains(names, pattern): // it may be a part of another name
		names = []string{pattern}
	case pattern == "" && !rev.partial:
		wanted = append(wanted, "Q4_K_M", "")
	}
	var tooLarge error
	for _, word := range wanted {
		chosen := slices.DeleteFunc(slices.Clone(rev.Files), func(f file) bool {
			matches, _ := path.Match(word, f.Name)
			hasWord, _ := regexp.MatchString(`(?i)(^|[-._/])`+regexp.QuoteMeta(word)+`([-./]|$)`, f.Name)
			return !slices.Contains(names, f.Name) || !matches && !hasWord && word != ""
		})
		if len(chosen) > 1 {
			break
		} else if len(chosen) == 1 {
			if tooLarge = checkSize(chosen[0].Size); tooLarge == nil {
				return chosen, nil
			}
		}
	}
	return nil, cmp.Or(tooLarge, fmt.Errorf("end the name with :FILE, where FILE is one of %s", quantity.List(names, 40)))
}

// CheckRequests refuses requests that share a custom_id. Other mistakes are left to the tasks, which answer with an error line.
func CheckRequests(r io.Reader) error {
	lines, seen := bufio.NewScanner(r), map[task.Digest]int{}
	lines.Buffer(nil, indexing.MaxLineRange)
	for n := 1; lines.Scan(); n++ {
		var request map[string]json.RawMessage
		var id *string
		if json.Unmarshal(lines.Bytes(), &request) != nil || json.Unmarshal(request["custom_id"], &id) != nil || id == nil {
			continue
		}
		sum := task.Sum([]byte(*id)) // an id may be long
		if first := seen[sum]; first > 0 {
			return fmt.Errorf("lines %d and %d both have the custom_id %q; give each request its own", first, n, software.Clip(*id))
		}
		seen[sum] = n
	}
	return lines.Err()
}
