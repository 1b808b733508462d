package tables

import (
	"slices"

	"github.com/alecthomas/kong"
)

// programArgs are a program's arguments. If there are some on both sides of "--", boundary separates the two groups.
type programArgs []string

// boundary cannot occur in a real argument, whereas a second "--" can.
const boundary = "\x00"

// Decode takes the arguments up to Sheaf's next flag, and all those after "--". The flags in between are left to kong.
func (p *programArgs) Decode(ctx *kong.DecodeContext) error {
	take := func(tokens []kong.Token) {
		for _, t := range tokens {
			*p = append(*p, t.String())
		}
	}
	take(ctx.Scan.PopWhile(kong.Token.IsValue))
	flags := ctx.Scan.PopUntil(func(t kong.Token) bool { return t.IsEOL() || t.Value == "--" })
	rest := ctx.Scan.PopUntil(kong.Token.IsEOL)
	if len(rest) > 1 {
		*p = append(*p, boundary)
		take(rest[1:])
	}
	for _, t := range slices.Backward(flags) {
		ctx.Scan.PushToken(t)
	}
	return nil
}

// split returns the Args and Flags of a publisher.CommandLine.
func (p *programArgs) split() (args, flags []string) {
	args = *p
	if i := slices.Index(args, boundary); i >= 0 {
		return args[:i], args[i+1:]
	}
	return args, nil
}
