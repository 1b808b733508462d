package requirements

import "context"

// AddPip adds the lines of a requirements.txt. Relative paths start at dir.
func (s *Spec) AddPip(ctx context.Context, dir string, lines []string) error {
	return s.extend(lines, func(r *reader, line string) error { return r.pipLine(ctx, dir, line, &r.Pip) })
}

// AddConda adds conda packages.
func (s *Spec) AddConda(ctx context.Context, matches []string) error {
	return s.extend(matches, func(r *reader, match string) error { return r.addMatch(ctx, match) })
}

func (s *Spec) extend(items []string, add func(*reader, string) error) error {
	if len(items) == 0 {
		return nil
	}
	r := newReader(s.Path)
	r.Spec = *s
	for _, item := range items {
		err := add(r, item)
		if err != nil {
			return err
		}
	}
	*s = *r.finish()
	return nil
}
