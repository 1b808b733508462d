package examples_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// TestMain lets the sandbox run this binary as its child: language.wasm needs the sandbox's matrix products.
func TestMain(m *testing.M) {
	if child := (sandbox.Extensions{}).Child(os.Args[1:]); child != nil {
		os.Exit(child(os.Stdin, os.Stdout))
	}
	os.Exit(m.Run())
}

// language runs language.wasm in the sandbox.
type language struct {
	runner        sandbox.Runner
	module, model []byte
}

func newLanguage(t testing.TB) language {
	t.Helper()
	module, err := os.ReadFile("language/language.wasm")
	if err != nil {
		t.Fatal(err)
	}
	command, err := sandbox.ChildCommand()
	if err != nil {
		t.Fatal(err)
	}
	return language{sandbox.Runner{Command: command, Eager: true, Code: sandbox.NewCodeCache(t.TempDir(), 1<<26)}, module, tinyModel()}
}

func (l language) run(t testing.TB, texts string, args ...string) result {
	t.Helper()
	q := sandbox.Request{
		Module: l.module, Meter: wasm.MatrixMeter, Args: args,
		Limits: task.Limits{Work: 1e11, Memory: 64 << 20, Output: 1 << 24, Wall: 600_000},
		Inputs: []sandbox.InputFile{
			{Path: "model.bin", Size: int64(len(l.model)), Content: bytes.NewReader(l.model)},
			{Path: "texts.txt", Size: int64(len(texts)), Content: strings.NewReader(texts)},
		},
	}
	o, err := l.runner.Run(t.Context(), q, nil)
	if err != nil {
		t.Fatal(err)
	}
	r := result{exit: uint32(o.Exit), stderr: o.Diagnostic}
	for i, output := range o.Outputs {
		if output.Name == "stdout" {
			r.stdout = string(o.Contents[i])
		}
	}
	return r
}

// row is what the program prints for a text.
type row struct {
	Text, IDs, Label, Continuation, Digest string
	Tokens, Scored                         int
	LogProbability                         float64 `json:"log_probability"`
	Score                                  map[string]float64
	Cut, Ended                             bool
}

func (l language) rows(t testing.TB, texts string, args ...string) []row {
	t.Helper()
	r := l.run(t, texts, args...)
	if r.exit != 0 || r.stderr != "" {
		t.Fatalf("%q: got exit %d and %q, want exit 0 and silence", args, r.exit, r.stderr)
	}
	return parseRows(t, r.stdout)
}

func parseRows(t testing.TB, stdout string) (rows []row) {
	t.Helper()
	for line := range strings.Lines(stdout) {
		var r row
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		rows = append(rows, r)
	}
	return rows
}

var (
	someTexts = []string{"the cat sat on the mat", "a", "", "It's 42, isn't it?", strings.Repeat("then and there ", 5), "größer"}
	commands  = [][]string{
		{"score"},
		{"classify", "--before", "Is the cat in it, yes or no? ", "--after", "?", "--label", " the", "--label", " no way"},
		{"continue", "--before", "Once upon a time", "--tokens", "5"},
	}
)

func TestLanguageGivesTheSameBytesEverywhere(t *testing.T) {
	l, texts := newLanguage(t), strings.Join(someTexts, "\n")
	var runners []sandbox.Runner
	for _, engine := range sandbox.Engines() {
		runners = append(runners, sandbox.Runner{Engine: engine})
	}
	for _, kernels := range matrix.Supported()[1:] {
		runners = append(runners, sandbox.Runner{Kernels: kernels.Name})
	}
	for _, r := range runners {
		l.runner.Engine, l.runner.Kernels = r.Engine, r.Kernels
		digest := sha256.New()
		for _, args := range commands {
			digest.Write([]byte(l.run(t, texts, args...).stdout))
		}
		if got, want := fmt.Sprintf("%.8x", digest.Sum(nil)), "f7f85819d29e1931"; got != want {
			t.Errorf("engine %v, kernels %q: the output has the digest %s, want %s", r.Engine, r.Kernels, got, want)
		}
	}
}

func TestLanguageRowDoesNotDependOnItsBatch(t *testing.T) {
	l := newLanguage(t)
	// Together they have more tokens than the model reads at a time, and one has so by itself.
	texts := append(slices.Repeat(someTexts, 8), strings.Repeat("long ", 120))
	backwards := slices.Clone(texts)
	slices.Reverse(backwards)
	for _, args := range commands {
		alone := l.rows(t, strings.Join(texts, "\n"), slices.Concat(args, []string{"--batch", "1"})...)
		together := l.rows(t, strings.Join(backwards, "\n"), args...)
		slices.Reverse(together)
		if len(alone) != len(texts) || !reflect.DeepEqual(alone, together) {
			t.Errorf("%s: one at a time gives\n%+v\nand all at once\n%+v", args[0], alone, together)
		}
		if alone[0].Digest == alone[3].Digest {
			t.Errorf("%s: two texts have the digest %q", args[0], alone[0].Digest)
		}
	}
}

func TestLanguageSharingAPrefixChangesNoLogit(t *testing.T) {
	l := newLanguage(t)
	for _, before := range []string{"x", "a prefix that ends within th", strings.Repeat("more than a panel ", 3)} {
		shared, whole := l.rows(t, "e end", "continue", "--before", before)[0], l.rows(t, before+"e end", "continue")[0]
		if shared.Digest != whole.Digest || shared.IDs != whole.IDs {
			t.Errorf("%q as --before gives %+v, and in the text %+v", before, shared, whole)
		}
	}
}

// The three commands reach the same log-probabilities in different ways.
func TestLanguageCommandsAgree(t *testing.T) {
	l := newLanguage(t)
	const prompt = "on a mat"
	labels := l.rows(t, prompt, "classify", "--label", " the", "--label", " cat sat", "--label", " dog")[0]
	for _, r := range l.rows(t, " the\n cat sat\n dog", "score", "--before", prompt) {
		label := strings.TrimSpace(r.Text)
		if got := labels.Score[label]; got != r.LogProbability || got >= 0 || got > labels.Score[labels.Label] {
			t.Errorf("%q is scored %v, but classified as %+v", label, r.LogProbability, labels)
		}
	}

	// Of all tokens that a label can be, the one that continues is the likeliest.
	next := l.rows(t, prompt, "continue", "--tokens", "1")[0]
	for label, score := range labels.Score {
		if score > next.LogProbability {
			t.Errorf("%q has %v, more than the continuation %+v", label, score, next)
		}
	}
	first, err := strconv.Atoi(next.IDs)
	if err != nil {
		t.Fatal(err)
	}
	l.model = withWord(l.model, atEndToken, uint32(first))
	if r := l.rows(t, prompt, "continue")[0]; !r.Ended || r.IDs != "" || r.Digest != next.Digest {
		t.Errorf("got %+v, want an end at once where token %d ends a text", r, first)
	}
}

func TestLanguageReadsLines(t *testing.T) {
	l := newLanguage(t)
	for _, c := range []struct {
		name, texts string
		want        []row
	}{
		{"nothing", "", nil},
		{"merges by rank", "the the", []row{{Text: "the the", Tokens: 2, IDs: "258 259"}}},
		{"a contraction ends a word", "'the", []row{{Text: "'the", Tokens: 4, IDs: "39 116 104 101"}}},
		{"a special token", "t<|end|>h", []row{{Text: "t<|end|>h", Tokens: 3, IDs: "116 256 104"}}},
		{"from Windows", "\ufeffa\r\n\r\nb\r\n", []row{{Text: "a", Tokens: 1, IDs: "97"}, {}, {Text: "b", Tokens: 1, IDs: "98"}}},
		{"stray bytes", "\x00\"\xe4", []row{{Text: "\x00\"\ufffd", Tokens: 5, IDs: "0 34 239 191 189"}}},
		{"too long", strings.Repeat("é", 1<<20) + "\na", []row{
			{Text: "éé", Tokens: 4, IDs: "195 169 195 169", Cut: true}, {Text: "a", Tokens: 1, IDs: "97"},
		}},
	} {
		if got := l.rows(t, c.texts, "tokenize", "--context", "5"); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

func TestLanguageComplains(t *testing.T) {
	l := newLanguage(t)
	good := l.model
	scaleOfA := bytes.Index(good, []byte("the the")) + len("the the") + 4*'a' // the embedding follows the last spelling
	for _, c := range []struct {
		model       []byte
		texts, args string
		exit        uint32
		says        string
	}{
		{good, "a", "", 2, "must be a command"},
		{good, "a", "score --tokens 3", 2, "score has no option --tokens"},
		{good, "a", "score --batch", 2, "--batch has no value"},
		{good, "a", "score --batch 0", 2, "from 1 to 4096"},
		{good, "a", "classify --label a", 2, "two labels"},
		{good, "a", "classify --label a --label a", 2, "stands twice"},
		{good, "a", "continue --tokens 700", 2, "leaves none for a text"},
		{good, "\xff\xfea\x00", "score", 3, "UTF-16"},
		{nil, "a", "score", 3, "not a model"},
		{good[:len(good)-1], "a", "score", 3, "ends too early"},
		{append(slices.Clone(good), 0), "a", "score", 3, "goes on after"},
		{withWord(good, atLayers, 3), "a", "score", 3, "ends too early"},
		{withWord(good, atMerges, 1<<28), "a", "score", 3, "ends too early"},
		{withWord(good, atWidth, 65), "a", "score", 3, "impossible sizes"},
		{withWord(good, atKVHeads, 0), "a", "score", 3, "impossible sizes"},
		{withWord(good, atByteTokens, tinyVocabulary), "a", "score", 3, "not there"},
		{withWord(good, atFirstMerge+8, tinyVocabulary), "a", "score", 3, "not there"},
		{withWord(good, scaleOfA, math.Float32bits(float32(math.Inf(1)))), "a", "score", 3, "not a finite"},
		{withWord(good, scaleOfA, math.Float32bits(math.MaxFloat32)), "ab", "score", 6, "overflowed"},
	} {
		l.model = c.model
		if r := l.run(t, c.texts, strings.Fields(c.args)...); r.exit != c.exit || !strings.Contains(r.stderr, c.says) || r.stdout != "" {
			t.Errorf("%q: got %+v, want exit %d and %q", c.args, r, c.exit, c.says)
		}
	}
}

// FuzzLanguage changes a number of the model, and the texts. The program may refuse them, but never crashes.
func FuzzLanguage(f *testing.F) {
	l := newLanguage(f)
	good := l.model
	f.Add(uint16(atEndToken), uint32('a'), uint8(2), "the\r\n\xf0\x9f")
	f.Add(uint16(atFirstMerge), uint32(math.MaxUint32), uint8(1), "  the 's")
	f.Add(uint16(atByteTokens+4*'a'), uint32(math.MaxUint32), uint8(0), "a\naa")
	f.Fuzz(func(t *testing.T, at uint16, word uint32, command uint8, texts string) {
		l.model = withWord(good, int(at)&^3, word)
		r := l.run(t, texts, commands[int(command)%len(commands)]...)
		if r.exit > 6 {
			t.Fatalf("got exit %d, want one of the program's own", r.exit)
		}
		if r.exit == 0 {
			parseRows(t, r.stdout)
		}
	})
}
