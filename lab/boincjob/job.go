// Package boincjob makes jobs for Sheaf's application, and has BOINC's own client run one without a server: the client
// finds the job in its state file, as if it had fetched it earlier.
//
// The client keeps to its folder, and its network is off. Run owns one goroutine, which waits for it.
package boincjob

import (
	"bytes"
	"crypto/ed25519"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Job is a job with the files that it needs. The zero value is empty.
type Job struct {
	formats.Job
	Contents map[task.Digest][]byte
}

// Add appends an attempt at a module, with its arguments, and with inputs by their paths.
func (j *Job) Add(module []byte, args []string, inputs ...Input) *protocol.Attempt {
	a := protocol.Attempt{ID: task.AttemptID(len(j.Attempts) + 1), Task: task.Task{
		Index: uint64(len(j.Attempts)), Program: j.keep(module), Meter: wasm.BaseMeter, Args: args, Seed: 7,
		Limits: task.Limits{Work: task.MaxWork, Memory: 64 << 20, Output: 1 << 20, Wall: 3_600_000, Deadline: 7_200_000},
	}}
	for _, in := range inputs {
		d := j.keep([]byte(in.Text))
		input := task.InputRange{Path: in.Path, Blob: d, Digest: d, Length: int64(len(in.Text))}
		if input.Length >= task.PiecesFrom {
			var pieces task.PieceLister
			_, _ = pieces.Write(j.Contents[d]) // a hash never fails
			input.Pieces = j.keep(pieces.List())
		}
		a.Task.Inputs = append(a.Task.Inputs, input)
	}
	Sign(&a, 1)
	j.Attempts = append(j.Attempts, a)
	return &j.Attempts[len(j.Attempts)-1]
}

// Input is a file under /in.
type Input struct{ Path, Text string }

func (j *Job) keep(content []byte) task.Digest {
	if j.Contents == nil {
		j.Contents = map[task.Digest][]byte{}
	}
	d := task.Sum(content)
	j.Contents[d] = content
	return d
}

// Sign gives an attempt its checksum, and the signature of the publisher with a number.
func Sign(a *protocol.Attempt, publisher byte) {
	key := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{publisher}, ed25519.SeedSize))
	a.Sum = a.Task.Sum()
	a.Version = protocol.Signed{
		Project: "lab", App: "app", Publisher: protocol.PublicKey(key),
		Signature: protocol.SignVersion(key, "lab", "app", a.Task.Program, a.Task.Meter),
	}
}
