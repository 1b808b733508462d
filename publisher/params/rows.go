package params

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
)

// Rows returns the header of a table of any text, and its other rows, which have as many cells and can be read once.
// It finds the header and the separator as ReadTable does, but leaves the values alone, and knows no later comments.
func Rows(name string, file []byte) (header []string, rows iter.Seq2[[]string, error], _ error) {
	r, err := openTable(name, file)
	if err != nil {
		return nil, nil, err
	}
	header, err = r.next()
	if err == io.EOF {
		err = errors.New("the file is empty; put the names of the columns on the first line")
	}
	return header, func(yield func([]string, error) bool) {
		for {
			row, err := r.csv.Read()
			switch {
			case err == io.EOF:
				return
			case err != nil:
				yield(nil, r.badQuote(err))
				return
			case isBlank(row):
				continue
			case len(row) > len(header) && !isBlank(row[len(header):]):
				yield(nil, fmt.Errorf("line %d has more cells than the header; quote values that contain %q, and delete any title above the header", r.line(), r.csv.Comma))
				return
			}
			if !yield(slices.Concat(row, make([]string, len(header)))[:len(header)], nil) {
				return
			}
		}
	}, err
}

func isBlank(cells []string) bool { return strings.TrimSpace(strings.Join(cells, "")) == "" }
