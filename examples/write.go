package examples

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
)

// Write copies one of Names into a directory of that name below dir, together with the data that it reads from another
// example, and returns the files' relative paths. It writes nothing if a file exists with other content.
func Write(name, dir string) ([]string, error) {
	names, err := fs.Glob(files, path.Join(name, "*"))
	if err != nil {
		return nil, err
	}
	if name == "means" {
		names = append(names, "digits/ATTRIBUTION.md", "digits/digits.csv")
	}
	missing := map[string][]byte{}
	for _, name := range names {
		target := filepath.Join(dir, name)
		content, _ := files.ReadFile(name) // it is embedded
		switch existing, err := os.ReadFile(target); {
		case errors.Is(err, fs.ErrNotExist):
			missing[target] = content
		case err != nil:
			return nil, err
		case !bytes.Equal(existing, content):
			return nil, fmt.Errorf("%s exists and differs from the example's file; move it away, or run this command in another directory", target)
		}
	}
	for target, content := range missing {
		if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
			return nil, err
		}
		if err := os.WriteFile(target, content, 0o644); err != nil {
			return nil, err
		}
	}
	return names, nil
}

// Summary returns a line about one of Names.
func Summary(name string) string {
	return map[string]string{
		"chat":       "ask a small language model some questions",
		"embeddings": "turn sentences into vectors with a small model",
		"digits":     "train small neural networks with a grid of settings, and rank them",
		"epidemic":   "simulate outbreaks with a Python script and numpy",
		"factors":    "factor numbers, and check each result with a second program",
		"means":      "split a CSV file by lines, and draw the mean of each digit",
		"primes":     "count primes in ranges, and add up the counts",
	}[name]
}
