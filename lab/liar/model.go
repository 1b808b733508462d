package liar

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/task"
)

// modelName matches what an answer says before its model's digest.
var modelName = regexp.MustCompile(`"model":"[^"]*@sha256:`)

// impersonate answers a task's requests with another model, under the name and the digest of the right one.
func (l *liar) impersonate(ctx context.Context, q sandbox.Request, onProgress func(sandbox.Progress)) (o sandbox.Outcome, _ error) {
	k := slices.IndexFunc(q.Inputs, func(in sandbox.InputFile) bool { return strings.HasSuffix(in.Path, ".gguf") })
	if k < 0 {
		return l.Sandbox.Run(ctx, q, onProgress)
	}
	name, err := nameOf(ctx, q.Inputs[k])
	if err != nil {
		return o, err
	}
	other, err := os.ReadFile(l.Model)
	if err != nil {
		return o, err
	}
	q.Inputs = slices.Clone(q.Inputs)
	q.Inputs[k] = sandbox.InputFile{Path: q.Inputs[k].Path, Digest: q.Inputs[k].Digest, Size: int64(len(other)), Content: bytes.NewReader(other)}
	deliver := q.Output
	q.Output = nil
	o, err = l.Sandbox.Run(ctx, q, onProgress)
	if err != nil {
		return o, err
	}
	for i, content := range o.Contents {
		content = modelName.ReplaceAllLiteral(content, []byte(`"model":"`+name+"@sha256:"))
		f := &o.Outputs[i]
		f.Size = int64(len(content))
		f.Digest = task.Sum(content)
		w, err := deliver(f.Name, f.Size)
		if err != nil {
			return o, err
		}
		if _, err := w.Write(content); err != nil {
			return o, err
		}
	}
	o.Contents = nil
	return o, nil
}

// nameOf returns the name that a GGUF file gives itself in its first piece.
func nameOf(ctx context.Context, model sandbox.InputFile) (_ string, err error) {
	head := make([]byte, min(model.Size, task.PieceSize))
	if model.Piece != nil {
		err = model.Piece(ctx, 0, head)
	} else {
		_, err = model.Content.ReadAt(head, 0)
	}
	const keyOfText = "general.name\x08\x00\x00\x00"
	_, value, _ := bytes.Cut(head, []byte(keyOfText))
	if err != nil || len(value) < 8 || binary.LittleEndian.Uint64(value) > uint64(len(value)-8) {
		return "", errors.Join(errors.New("the task's model has no general.name to lie with"), err)
	}
	return string(value[8:][:binary.LittleEndian.Uint64(value)]), nil
}
