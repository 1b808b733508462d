package task

import "github.com/sheafgrid/sheaf/internal/text/quantity"

// The meters of programs that use tensors, under the contracts w1 and w2. Only hosts that offer room for tensors get them.
const (
	MeterTensors       uint16 = 10
	MeterFolderTensors uint16 = 11
)

// MaxTensors is the highest Limits.Tensors, in bytes.
const MaxTensors = uint64(1) << 40

// Forecast is what the planner expects of a job's tasks. It affects only which machines get them.
type Forecast struct {
	Work   uint64 `msgpack:"w,omitempty"` // of a task with JobSpec.Part requests
	Packed uint64 `msgpack:"p,omitempty"` // bytes of Limits.Tensors that a card saves by keeping weights as they are stored
}

// UsesTensors reports whether a program with a meter may import the operations on tensors.
func UsesTensors(meter uint16) bool { return meter == MeterTensors || meter == MeterFolderTensors }

// Streams reports whether an input of some size only passes through the sandbox of a program with a meter. Such an input
// takes no memory, and so may be as large as a model.
func Streams(meter uint16, size int64) bool { return UsesTensors(meter) && size >= PiecesFrom }

// StreamsInput reports whether Streams holds for one of the task's inputs, and a client can fetch it piece by piece.
func (t *Task) StreamsInput(in InputRange) bool {
	return Streams(t.Meter, in.Length) && !in.Pieces.IsZero()
}

// TotalMemory returns the bytes of a program's memory and of its tensors together.
func (l Limits) TotalMemory() uint64 {
	return min(l.Memory, MaxNativeMemory) + min(l.Tensors, MaxTensors)
}

// CheckTensors refuses a limit on tensors that a program with a meter cannot have. field names the limits.
func (l Limits) CheckTensors(field string, meter uint16) error {
	switch {
	case l.Tensors > MaxTensors:
		return refuse("%s.tensors: got %s", field, quantity.Excess(l.Tensors, MaxTensors))
	case l.Tensors > 0 && !UsesTensors(meter):
		return refuse("%s.tensors: the program does not use tensors; remove the limit", field)
	}
	return nil
}
