package argparse

import "testing"

const start = "p = argparse.ArgumentParser()\n"

func TestOptions(t *testing.T) {
	for source, want := range map[string]string{
		`p.add_argument("-n", '--max_n', help="a, b) # c")`:             "--max_n",
		"g.add_argument( # why\r\n '--max-n',\r\n choices=(1, 2),\r\n)": "--max-n",
		`p.add_argument("-m", dest = "max_n")`:                          "-m",
		`# p.add_argument("--max_n")`:                                   "",
		`"""p.add_argument("--max_n")"""`:                               "",
		`p.add_argument("--max_n" + suffix)`:                            "",
		`p.add_argument("max_n"); p.add_argument("--max_n")`:            "",
	} {
		if _, got := Read([]byte(start+source), nil, false).Option("max_n"); got != want {
			t.Errorf("%s: got %q, want %q", source, got, want)
		}
	}
}

func TestRejectsOnlyWhenCertain(t *testing.T) {
	for source, want := range map[string]bool{
		`p.add_argument_group("a"); p.parse_args(sys.argv[1:])`: true,
		`p.add_argument("a", nargs="?")`:                        true,
		`p.add_argument("a", nargs=2)`:                          false,
		`p.add_argument("a", nargs="*")`:                        false,
		`p.add_argument("a", **more)`:                           false,
		`p.add_argument(name)`:                                  false,
		`add = p.add_argument`:                                  false,
		`p.add_subparsers(); q.add_argument("a")`:               false,
		`p.parse_known_args()`:                                  false,
		`p.parse_args(sys.argv[3:])`:                            false,
		`library.extend(p)`:                                     false,
	} {
		module := []byte("if __name__ == '__main__':\n\n    run(sys.argv[1])\n")
		if got := Read([]byte(start+source), [][]byte{module}, true).Rejects(2); got != want {
			t.Errorf("%s: got %v, want %v", source, got, want)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add([]byte(start + `p.add_argument("-b", "--beta", nargs=2, required=True)`))
	f.Fuzz(func(t *testing.T, source []byte) {
		p := Read(source, [][]byte{source}, true)
		if o, flag := p.Option("beta"); flag != "" && !p.Sets([]string{flag + "=1"}, o) {
			t.Errorf("%s does not set its own option", flag)
		}
	})
}
