package tables

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestFill(t *testing.T) {
	header := []string{"a", "long name", "twice", "twice"}
	row := []string{"{long name}", "$1", "", ""}
	for prompt, want := range map[string]string{
		"{a} {Long Name}":         "{long name} $1",
		`{"k": {"l": {a}}} {{a}}`: `{"k": {"l": {long name}}} {a}`,
		"{b} {a}":                 `no column "b"`,
		"{twice}":                 "two columns",
		"{{a}}":                   "names none",
	} {
		got, err := (&promptFlags{Prompt: prompt}).fill(header, row)
		if err == nil && got != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %q, %v; want %q", prompt, got, err, want)
		}
	}
}

func TestCellsOf(t *testing.T) {
	for _, c := range []struct{ text, columns, want string }{
		{`"Hello"`, "answer", `"Hello"`},
		{`{"answer": 1, "b": 2}`, "answer", `{"answer": 1, "b": 2}`},
		{`{"answer": "yes"}`, "answer", "yes"},
		{`{"b": 12345678901234567890, "a": null, "d": [true]}`, "a|b|c|d", "|12345678901234567890||[true]"},
	} {
		got := strings.Join(cellsOf(c.text, strings.Split(c.columns, "|")), "|")
		if got != c.want {
			t.Errorf("%s: got %s, want %s", c.text, got, c.want)
		}
	}
}

func FuzzReadAnswer(f *testing.F) {
	f.Add([]byte(`{"custom_id": "2", "response": {"body": {"choices": [{"message": {"content": "{\"a\": 1}"}}]}}}`))
	f.Add([]byte(`{"custom_id": "1", "response": {"body": {"choices": [{"message": {"content": "another row's"}}]}}}`))
	f.Fuzz(func(t *testing.T, line []byte) {
		text, problem := readAnswer(line, 2)
		if len(cellsOf(text, []string{"a", "b"})) != 2 || problem == "" && !bytes.Contains(line, []byte("2")) {
			t.Errorf("got %q, %q", text, problem)
		}
	})
}

func schemaFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "schema.json")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestSchemaFields(t *testing.T) {
	for text, want := range map[string][]string{
		"\ufeff" + `{"properties": {"z": {"properties": {"y": {}}}, "a": true}}`: {"z", "a"},
		`{"enum": ["yes", "no"]}`: {"answer"},
		`["yes", "no"]`:           nil,
	} {
		_, got, err := readSchema(schemaFile(t, text))
		if !slices.Equal(got, want) || (err != nil) != (want == nil) {
			t.Errorf("%s: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func FuzzReadSchema(f *testing.F) {
	f.Add(`{"properties": {"a": {}}}`)
	f.Add(`{"properties": [1], "$defs": {}}`)
	f.Fuzz(func(t *testing.T, text string) {
		schema, fields, err := readSchema(schemaFile(t, text))
		if err == nil && (len(fields) == 0 || !json.Valid(schema)) {
			t.Errorf("got %s with the fields %q", schema, fields)
		}
	})
}
