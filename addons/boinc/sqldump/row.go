package sqldump

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
)

// Row is one row of a table, and is valid only while it is being delivered. Its methods take one of Table.Columns. If a
// value is not what they expect, they return zero, and Read fails.
type Row struct {
	columns []string
	values  []string // NULL is empty
	lossy   bool     // the dump has turned characters outside Latin-1 into question marks
	err     error
}

// Bytes returns a value without interpreting it as text.
func (r *Row) Bytes(column string) string {
	value := r.values[slices.Index(r.columns, column)]
	if len(value) >= maxToken {
		r.err = fmt.Errorf("column %q has a value of 1 MiB or more, which cannot be imported; shorten it in the database", column)
		return ""
	}
	return value
}

// Number returns a finite number. NULL counts as 0.
func (r *Row) Number(column string) float64 {
	n, err := strconv.ParseFloat(cmp.Or(r.Bytes(column), "0"), 64)
	if err != nil || math.IsNaN(n) || math.IsInf(n, 0) {
		r.err = fmt.Errorf("unknown schema: column %q does not hold a number", column)
		return 0
	}
	return n
}

// ID returns an integer from 0 to math.MaxInt32.
func (r *Row) ID(column string) uint32 {
	n, err := strconv.ParseUint(r.Bytes(column), 10, 31)
	if err != nil {
		r.err = fmt.Errorf("column %q does not hold an integer from 0 to %d", column, math.MaxInt32)
		return 0
	}
	return uint32(n)
}

// Text returns a value in UTF-8. Each value is judged by itself, because a table that was in use for years can hold both
// Latin-1 and UTF-8, whatever it declares. UTF-8 in a Latin-1 table is encoded twice by a dump in UTF-8; Text undoes that.
func (r *Row) Text(column string) string {
	value := r.Bytes(column)
	if r.lossy && strings.Contains(value, "?") {
		r.err = fmt.Errorf("column %q has question marks where Latin-1 may have lacked a character; make the dump again, with --default-character-set=utf8mb4", column)
	}
	if !utf8.ValidString(value) {
		return fromLatin1(value)
	}
	if once, ok := toLatin1(value); ok && utf8.ValidString(once) {
		return once
	}
	return value
}

// MySQL's Latin-1 is Windows-1252, in which the five undefined bytes stand for the code points with their numbers.

func fromLatin1(value string) string {
	runes := make([]rune, len(value))
	for i := range runes {
		if runes[i] = charmap.Windows1252.DecodeByte(value[i]); runes[i] == utf8.RuneError {
			runes[i] = rune(value[i])
		}
	}
	return string(runes)
}

func toLatin1(value string) (_ string, ok bool) {
	var encoded []byte
	for _, r := range value {
		b, ok := charmap.Windows1252.EncodeRune(r)
		switch {
		case r <= math.MaxUint8:
			b = byte(r)
		case !ok:
			return "", false
		}
		encoded = append(encoded, b)
	}
	return string(encoded), true
}
