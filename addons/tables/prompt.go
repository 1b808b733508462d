package tables

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/text/textfile"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/params"
	"github.com/sheafgrid/sheaf/task"
)

// promptFlags turn each row of a table into a request. Cells that the prompt does not name never leave this machine.
type promptFlags struct {
	Prompt    string `help:"FILE is a CSV file: ask --model this about each row, with {COLUMN} for a cell. --csv gets the rows with their answers." placeholder:"TEXT" group:"Labelling a table:"`
	Schema    string `help:"A JSON Schema for the answers. Each field becomes a column." placeholder:"FILE" group:"Labelling a table:"`
	MaxTokens uint32 `help:"The longest answer. Default: 256." placeholder:"N" group:"Labelling a table:" rare:""`

	requests string // the temporary file
}

const (
	maxTableBytes  = 1 << 30
	maxSchemaBytes = 1 << 20
	answerColumn   = "answer"
)

type object = map[string]any

// userTable is a table to be labelled.
type userTable struct {
	header      []string
	rows        iter.Seq2[[]string, error]
	fingerprint uint64
	marked      bool // it has a byte-order mark, without which Excel misreads UTF-8
}

func readUserTable(path string) (t userTable, _ error) {
	file, err := fsutil.ReadRegular(path, maxTableBytes)
	if err != nil {
		return t, err
	}
	sum := task.Sum(file)
	t.fingerprint = binary.BigEndian.Uint64(sum[:])
	t.marked = len(textfile.Like(file, nil)) > 0
	t.header, t.rows, err = params.Rows(path, file)
	return t, err
}

// labelling returns the job that answers the prompt for each row.
func (f *JobFlags) labelling(a *app, job publisher.CommandLine, dir string) (*publisher.JobFile, error) {
	schema, columns, err := readSchema(f.Schema)
	if err != nil {
		return nil, fmt.Errorf("--schema %s: %w", f.Schema, err)
	}
	spool := userdir.Work("requests")
	userdir.Prune(spool, "*", 0, 30*24*time.Hour) // those of killed commands
	if err := os.MkdirAll(spool, 0o700); err != nil {
		return nil, err
	}
	requests, err := os.CreateTemp(spool, "*.jsonl")
	if err != nil {
		return nil, err
	}
	f.requests = requests.Name()
	t, err := readUserTable(f.File)
	if err == nil {
		err = f.writeRequests(requests, t, schema)
	}
	if err := cmp.Or(err, requests.Close()); err != nil {
		return nil, fmt.Errorf("%s: %w", f.File, err)
	}
	job.Program = f.requests
	file, err := job.JobFile(a.Context, dir)
	if err == nil {
		file.Label(f.File, t.fingerprint, columns)
	}
	return file, err
}

// Reads reports whether path leads to the table or the schema of a job with a prompt.
func (f *JobFlags) Reads(path string) bool {
	return f.Prompt != "" && (fsutil.SameFile(path, f.File) || fsutil.SameFile(path, f.Schema))
}

// Close removes what Load has written.
func (f *promptFlags) Close() { _ = os.Remove(f.requests) } // a later Load prunes it otherwise

// readSchema returns the schema of an object, and its fields in order. Any other schema becomes the only field of one.
func readSchema(path string) (schema json.RawMessage, fields []string, err error) {
	if path == "" {
		return nil, []string{answerColumn}, nil
	}
	schema, err = fsutil.ReadRegular(path, maxSchemaBytes)
	if err == nil {
		schema, err = textfile.Decode(schema)
	}
	if err != nil {
		return nil, nil, err
	}
	var keys map[string]json.RawMessage
	if err := json.Unmarshal(schema, &keys); err != nil {
		return nil, nil, fmt.Errorf(`%w; write a JSON Schema, such as {"enum": ["yes", "no"]}`, err)
	}
	properties := json.NewDecoder(bytes.NewReader(keys["properties"]))
	start, _ := properties.Token() // the file is valid JSON
	for start == json.Delim('{') && properties.More() {
		name, _ := properties.Token()
		_ = properties.Decode(new(json.RawMessage))
		fields = append(fields, fmt.Sprint(name))
	}
	if fields != nil {
		schema, err = json.Marshal(schema) // without spaces
		return schema, fields, err
	}
	wrapper := object{"type": "object", "properties": object{answerColumn: schema}, "required": []string{answerColumn}}
	if keys["$defs"] != nil { // references start at the top
		wrapper["$defs"] = keys["$defs"]
	}
	schema, err = json.Marshal(wrapper)
	return schema, []string{answerColumn}, err
}

// placeholder matches {COLUMN}, and {{TEXT}}, which stands for {TEXT}. Quotes show that braces belong to JSON.
var placeholder = lazyregexp.New(`\{\{[^{}]*\}\}|\{[^{}"]+\}`)

// fill returns the prompt for a row.
func (f *promptFlags) fill(header, row []string) (prompt string, err error) {
	named := false
	prompt = placeholder.ReplaceAllStringFunc(f.Prompt, func(written string) string {
		name := written[1 : len(written)-1]
		k := slices.Index(header, name)
		if k < 0 {
			k = slices.IndexFunc(header, func(title string) bool { return strings.EqualFold(title, name) })
		}
		switch {
		case strings.HasPrefix(name, "{"):
			return name
		case k < 0:
			err = fmt.Errorf("it has no column %q; for braces in the prompt, write {%s}", name, written)
			return ""
		case slices.Contains(header[k+1:], header[k]):
			err = fmt.Errorf("two columns are named %q; rename one of them", name)
		}
		named = true
		return row[k]
	})
	if err == nil && !named {
		err = errors.New("the prompt names none of its columns; add one as {COLUMN}")
	}
	return prompt, err
}

func (f *promptFlags) writeRequests(to io.Writer, t userTable, schema json.RawMessage) error {
	const line = `{"custom_id":"%d","url":"/v1/chat/completions","body":{"temperature":0,"max_tokens":%d,` +
		`"chat_template_kwargs":{"enable_thinking":false},%s"messages":[%s{"role":"user","content":%s}]}}` + "\n"
	var format, system string
	if schema != nil { // in the user's message, it would distract a small model from the question
		format = fmt.Sprintf(`"response_format":{"type":"json_schema","json_schema":{"schema":%s}},`, schema)
		system = fmt.Sprintf(`{"role":"system","content":%s},`, jsonText("Answer in JSON, with this schema: "+string(schema)))
	}
	buffer := bufio.NewWriter(to)
	n := 0
	for row, err := range t.rows {
		if err != nil {
			return err
		}
		prompt, err := f.fill(t.header, row)
		if err != nil {
			return fmt.Errorf("%w. Its columns are: %s", err, terminal.Printable(quantity.List(t.header, 40)))
		}
		n++
		fmt.Fprintf(buffer, line, n, cmp.Or(f.MaxTokens, 256), format, system, jsonText(prompt)) // Flush reports its errors
	}
	if n == 0 {
		return errors.New("the file contains only a header; add rows below it")
	}
	return buffer.Flush()
}

func jsonText(s string) []byte {
	b, _ := json.Marshal(s) // a string has no way to fail
	return b
}
