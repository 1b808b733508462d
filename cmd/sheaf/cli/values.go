package cli

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"time"

	"github.com/alecthomas/kong"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// ValueReaders returns the parser's options for reading numbers, sizes and durations.
func ValueReaders() []kong.Option {
	options := []kong.Option{
		kong.NamedMapper("bytes", kong.MapperFunc(readBytes)),
		kong.TypeMapper(reflect.TypeFor[time.Duration](), kong.MapperFunc(readTime)),
	}
	for kind := reflect.Int; kind <= reflect.Float64; kind++ {
		options = append(options, kong.KindMapper(kind, kong.MapperFunc(readNumber)))
	}
	return options
}

// readBytes reads a flag of the type "bytes" into an integer: a size with a unit, or a plain number of bytes.
func readBytes(ctx *kong.DecodeContext, target reflect.Value) error {
	var text string
	if err := ctx.Scan.PopValueInto("size", &text); err != nil {
		return err
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		var size uint64
		size, err = quantity.Bytes(text)
		if err != nil {
			return err
		}
		n = int64(size)
		if n < 0 {
			return fmt.Errorf("%s is out of range", text)
		}
	}
	target.SetInt(n)
	return nil
}

// readTime reads a flag that is a time as job files spell it, or Go: 90min, 2d, 1h30m0.5s.
func readTime(ctx *kong.DecodeContext, target reflect.Value) error {
	var text string
	if err := ctx.Scan.PopValueInto("time", &text); err != nil {
		return err
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		d, err = quantity.Duration(text)
		if err != nil {
			return fmt.Errorf("expected a duration, such as 10m, 1h30m or 2d: %w", err)
		}
	}
	target.SetInt(int64(d))
	return nil
}

// readNumber replaces the parser's own readers, whose errors speak of Go's types.
func readNumber(ctx *kong.DecodeContext, target reflect.Value) error {
	var text string
	err := ctx.Scan.PopValueInto("number", &text)
	if err != nil {
		return err
	}
	expected := "a whole number"
	switch bits := target.Type().Bits(); {
	case target.CanInt():
		var n int64
		n, err = strconv.ParseInt(text, 0, bits)
		target.SetInt(n)
	case target.CanUint():
		var n uint64
		n, err = strconv.ParseUint(text, 0, bits)
		target.SetUint(n)
		expected += " that is not negative"
	default:
		var n float64
		n, err = strconv.ParseFloat(text, bits)
		target.SetFloat(n)
		expected = "a number, such as 0.5 or 1e-3"
	}
	if errors.Is(err, strconv.ErrRange) {
		return fmt.Errorf("%s is out of range", text)
	} else if err != nil {
		return fmt.Errorf("expected %s, but got %q", expected, text)
	}
	return nil
}
