package tensor

import (
	"fmt"
	"unsafe"
)

// Limits of lists and tensors.
const (
	MaxOps     = 1 << 13 // in a list
	MaxData    = 1 << 24 // bytes of a list's data, and of its reply
	MaxTensors = 1 << 13
	MaxBytes   = 1 << 31 // of one tensor
	MaxRows    = 1 << 12 // that one operation computes
	MaxWidth   = 1 << 15 // values in a row, except for the logits that Product makes and Choose reads
	MaxLogits  = 1 << 20
	MaxHead    = 256
	MaxSpan    = 1 << 17 // cells that a row of queries attends to
	MaxScores  = 1 << 28 // those cells times the row's width, which a card computes without a break
	MaxRanks   = 32      // likeliest tokens that Choose reports
)

// Code says what an operation does. The comments name the fields of Op that it uses.
type Code uint32

// The operations. Those from Copy to Turn can write to Levels instead of Floats.
const (
	Create    Code = iota + 1 // Out is a new tensor of zeros with Kind, Rows and Width, and for a Cache also Head
	Load                      // Out is a new tensor with Kind, Rows and Width, from File at Offset, stored there in Format
	Write                     // rows of Out, from First on, are the floats at Offset in the data
	Read                      // rows of A, from First on, are appended to the reply
	Copy                      // Out is the columns of A from First on
	Pick                      // Out is those rows of A whose numbers are at Offset in the data
	Add                       // Out is A + B; if B has one row, it is repeated
	Multiply                  // Out is A × B, likewise
	Normalize                 // Out is A over its root mean square in groups of Head, with the epsilon Number, times the gain B, if any
	Activate                  // Out is the function Mode of A, times B, if any
	Turn                      // Out is A × B + (A with blocks of Mode values swapped) × C, where B and C are as wide as a head
	Product                   // Out is the Levels A times the transposed Weights B
	Store                     // the Cache Out gets the keys A and the values B, in the rising cells at Offset in the data
	Attend                    // Out is what the queries A, times Number, find in the Cache B, within the Spans at Offset in the data
	Choose                    // Out is a token for each row of logits in A, by the Rules at Offset in the data
)

// Values of Op.Mode.
const (
	Centered = 1 // Normalize first subtracts the mean

	SiLU = 0
	GELU = 1 // in its form with tanh
)

// Handle is a tensor's number. Tensors are numbered from 1, in the order in which they are made; 0 means none.
type Handle uint32

// Op is one operation, laid out as in a program's memory. It computes the first Rows rows of Out, which must differ from
// A, B and C.
type Op struct {
	Code         Code
	Out, A, B, C Handle
	Rows         uint32
	Kind         Kind
	Format       Format
	File         uint32
	Width        uint32
	Head         uint32
	First        uint32
	Mode         uint32
	Number       float32
	Offset       uint64 // in bytes for a file, and in words for the data
}

// OpSize is the bytes of an Op.
const OpSize = int(unsafe.Sizeof(Op{}))

// List is some operations, and the numbers that they refer to.
type List struct {
	Ops  []Op
	Data []uint32
}

// Decode copies a list from its bytes.
func Decode(ops, data []byte) (List, error) {
	if len(ops)%OpSize != 0 || len(ops) > MaxOps*OpSize || len(data)%4 != 0 || len(data) > MaxData {
		return List{}, fmt.Errorf("%w: it has %d bytes of operations and %d of data; expected at most %d operations of %d bytes, and %d words",
			ErrInvalid, len(ops), len(data), MaxOps, OpSize, MaxData/4)
	}
	l := List{make([]Op, len(ops)/OpSize), make([]uint32, len(data)/4)}
	copy(view[byte](l.Ops), ops)
	copy(view[byte](l.Data), data)
	return l, nil
}

// Bytes returns what Decode takes, without copying.
func (l List) Bytes() (ops, data []byte) { return view[byte](l.Ops), view[byte](l.Data) }

// Indexes returns the rows of a checked Pick, or the cells of a checked Store.
func (l List) Indexes(op *Op) []uint32 { return l.Data[op.Offset:][:op.Rows] }

// Span is the cells of a cache that one row of queries sees.
type Span struct{ First, End uint32 }

// Spans returns those of a checked Attend.
func (l List) Spans(op *Op) []Span { return view[Span](l.Data[op.Offset:])[:op.Rows] }

// Rule says how Choose picks the token of one row. Any values are valid.
type Rule struct {
	Sharpness float32 // log₂(e) over the temperature; 0 picks the first of the likeliest tokens
	TopK      uint32  // 0 is no limit
	TopP      uint32  // as a fraction of Whole
	MinP      uint32  // likewise
	Random    uint32  // its lower 24 bits decide the draw
	Token     uint32  // if the row has such a token, it is picked, so that it can be scored
}

// Whole stands for 1 in a Rule, which has RuleWords.
const (
	Whole     = 1 << 24
	RuleWords = int(unsafe.Sizeof(Rule{})) / 4
)

// Rules returns those of a checked Choose.
func (l List) Rules(op *Op) []Rule { return view[Rule](l.Data[op.Offset:])[:op.Rows] }

// Device runs lists for one program. It may panic on a list that the program's Checker has not accepted.
type Device interface {
	// Run fills reply, which has the size that the Checker gave. An error is a failure of this machine.
	Run(l List, reply []byte) error
}

// view shows the memory of a slice as elements of another type. Sheaf runs only on little-endian machines.
func view[To, From any](s []From) []To {
	var to To
	var from From
	size := len(s) * int(unsafe.Sizeof(from))
	return unsafe.Slice((*To)(unsafe.Pointer(unsafe.SliceData(s))), size/int(unsafe.Sizeof(to)))
}
