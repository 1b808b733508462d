package models

import (
	"bufio"
	"bytes"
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
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/indexing"
)

// smallModel is the most bytes of a model that runs whatever its architecture.
const smallModel = 2<<30 - indexing.MaxLineRange

// GGUF returns the model for a file of requests. name is a file, relative to dir, or else a Ref to a repository.
// If that file is a part of a model, the other parts must lie beside it.
func (s *Store) GGUF(ctx context.Context, dir, name string) (found software.Models, _ error) {
	local := software.Local(dir, name)
	info, missing := os.Stat(local)
	ref, err := Parse(name)
	switch {
	case missing == nil && info.IsDir():
		err = errors.New("it is a directory; name a GGUF file, which llama.cpp's convert_hf_to_gguf.py can make")
	case missing == nil:
		err = cmp.Or(checkDownload(ctx, local), s.admit(info.Size()))
	case err != nil || ref.File == "" && isGGUF(name):
		err = errors.New("there is no such file, and it is not the name of a repository, such as OWNER/NAME")
	default:
		rev, err := s.open(ctx, ref, func(rev *revision) (err error) {
			local, err = s.fetchGGUF(ctx, ref, rev)
			return err
		})
		if err != nil {
			return found, err
		}
		found.Pinned = []software.Package{rev.pin(ref)}
		found.Public = rev.publicDigests()
		found.OnHub = rev.hubFiles(ref)
	}
	if err != nil {
		return found, err
	}
	for _, part := range partsOf(local) {
		if !fsutil.Exists(part) {
			return found, fmt.Errorf("its part %s is missing; put all parts into one directory", filepath.Base(part))
		}
		found.Inputs = append(found.Inputs, software.Input{Path: filepath.Base(part), File: part})
	}
	if len(found.Inputs) == 1 { // so that the results do not depend on the file's name
		found.Inputs[0].Path = "model.gguf"
	}
	return found, nil
}

// fetchGGUF returns the path of a model's first file, and leaves in rev only the files that tasks get.
func (s *Store) fetchGGUF(ctx context.Context, ref Ref, rev *revision) (string, error) {
	if ref.File == "latest" { // Ollama's default tag
		ref.File = ""
	}
	files, err := chooseGGUF(*rev, ref.File)
	if errors.Is(err, errNoGGUF) && (ref.File == "" || strings.EqualFold(ref.File, "Q8_0")) {
		local, err := s.convert(ctx, ref, *rev)
		if err != nil {
			return "", fmt.Errorf("it has no GGUF file, and Sheaf could not make one: %w\nYou can name another model, or a repository with GGUF files", err)
		}
		rev.Files = nil
		return local, nil
	}
	if err := cmp.Or(err, s.admit(sizeOf(files))); err != nil {
		return "", err
	}
	rev.Files = files
	return filepath.Join(s.Cache, rev.path(ref, files[0])), s.fetch(ctx, ref, *rev, files)
}

// checkDownload recognizes what people download in place of a model.
func checkDownload(ctx context.Context, local string) error {
	f, err := fsutil.Open(ctx, local)
	if err != nil {
		return err
	}
	defer f.Close()
	start, _ := bufio.NewReader(f).Peek(32) // the planner reports an unreadable file
	if bytes.HasPrefix(bytes.TrimSpace(start), []byte("<")) || bytes.HasPrefix(start, []byte("version https://git-lfs")) {
		return errors.New("it is a web page or a Git LFS pointer, and not a GGUF model; name the repository instead, as OWNER/NAME")
	}
	return nil
}

var errNoGGUF = errors.New("the repository has no GGUF file, and Sheaf converts only to Q8_0; remove the tag, or name another repository")

var partName = lazyregexp.New(`^(.*)-\d{5}-of-(\d{5})\.gguf$`)

// partsOf returns the paths of all files of the model that a file belongs to, in order.
func partsOf(name string) (parts []string) {
	m := partName.FindStringSubmatch(name)
	if m == nil || m[2] == "00000" {
		return []string{name}
	}
	count, _ := strconv.Atoi(m[2]) // it has five digits
	for n := range count {
		parts = append(parts, fmt.Sprintf("%s-%05d-of-%s.gguf", m[1], n+1, m[2]))
	}
	return parts
}

func isGGUF(name string) bool { return strings.EqualFold(path.Ext(name), ".gguf") }

// companion matches the files that only help a model: projectors for pictures, draft heads and calibration data.
var companion = lazyregexp.New(`mmproj|imatrix|(mtp|dflash|dspark|eagle3)-`)

// chooseGGUF returns the files of the one model whose name matches the pattern, or has it as a whole word. Without a
// pattern, it prefers the fastest weights, and takes others only if it knows that they are the fastest that are small.
func chooseGGUF(rev revision, pattern string) ([]file, error) {
	var names []string
	for _, f := range rev.Files {
		isFirst := !partName.MatchString(f.Name) || strings.Contains(f.Name, "-00001-of-")
		if isGGUF(f.Name) && isFirst && (f.Name == pattern || !companion.MatchString(path.Base(f.Name))) {
			names = append(names, f.Name)
		}
	}
	wanted := []string{cmp.Or(pattern, "Q8_0")}
	switch {
	case names == nil:
		return nil, errNoGGUF
	case slices.Contains(names, pattern): // it may be a part of another name
		names = []string{pattern}
	case pattern == "" && !rev.partial:
		wanted = append(wanted, "Q4_K_M", "")
	}
	var large []file
	for _, word := range wanted {
		chosen := slices.DeleteFunc(slices.Clone(rev.Files), func(f file) bool {
			matches, _ := path.Match(word, f.Name)
			hasWord, _ := regexp.MatchString(`(?i)(^|[-._/])`+regexp.QuoteMeta(word)+`([-./]|$)`, f.Name)
			return !slices.Contains(names, f.Name) || !matches && !hasWord && word != ""
		})
		if len(chosen) > 1 {
			break
		} else if len(chosen) == 1 {
			parts := partsOf(chosen[0].Name)
			files := slices.DeleteFunc(slices.Clone(rev.Files), func(f file) bool { return !slices.Contains(parts, f.Name) })
			if sizeOf(files) <= smallModel {
				return files, nil
			}
			if large == nil {
				large = files
			}
		}
	}
	if large != nil {
		return large, nil
	}
	return nil, fmt.Errorf("end the name with :FILE, where FILE is one of %s", quantity.List(names, 40))
}

// CheckRequests refuses requests that share a custom_id. Other mistakes are left to the tasks, which answer with an error line.
// It also reports whether some request may ask for log-probabilities or embeddings, which make answers much larger.
func CheckRequests(r io.Reader) (verbose bool, _ error) {
	lines, seen := bufio.NewScanner(r), map[task.Digest]int{}
	lines.Buffer(nil, indexing.MaxLineRange)
	for n := 1; lines.Scan(); n++ {
		verbose = verbose || bytes.Contains(lines.Bytes(), []byte("logprobs")) || bytes.Contains(lines.Bytes(), []byte("embeddings"))
		if n == 1 && bytes.HasPrefix(lines.Bytes(), []byte("[")) {
			return false, errors.New("it is a JSON array; write each request on one line, without brackets or commas around it")
		}
		var request map[string]json.RawMessage
		var id *string
		if json.Unmarshal(lines.Bytes(), &request) != nil || json.Unmarshal(request["custom_id"], &id) != nil || id == nil {
			continue
		}
		sum := task.Sum([]byte(*id)) // an id may be long
		if first := seen[sum]; first > 0 {
			return false, fmt.Errorf("lines %d and %d both have the custom_id %q; give each request its own", first, n, software.Clip(*id))
		}
		seen[sum] = n
	}
	return verbose, lines.Err()
}
