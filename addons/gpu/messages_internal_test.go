package gpu

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
)

// Whatever a helper says, it describes a card that can be lent, or gets only bytes that the task has and the list loads.
func FuzzAnswer(f *testing.F) {
	for _, r := range []Range{{0, 10, 90}, {0, 11, 90}, {1, 0, 1}, {0, 0, 91}, {0, 1<<64 - 1, 2}, {}} {
		payload, _ := binary.Append(nil, binary.LittleEndian, r)
		f.Add(encode(Message{Kind: Read, Payload: payload}))
	}
	f.Add(encode(Message{Kind: Done, Payload: []byte(`{"name":"\u001b[31m","memory":1,"gop_s":1}`)}))
	f.Add(encode(Message{Kind: Done, Payload: []byte(`{"memory":18446744073709551615,"gop_s":0}`)}))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := (&Pipes{In: bytes.NewReader(b)}).Receive()
		if err != nil {
			return
		}
		if !bytes.HasPrefix(b, encode(m)) {
			t.Errorf("the message became %+v", m)
		}
		if i, err := decodeInfo(m); err == nil && (int64(i.Memory) <= 0 || i.Speed <= 0 || i.Name == "" || bytes.ContainsRune([]byte(i.Describe()), 0x1b)) {
			t.Errorf("accepted %+v", i)
		}
		r, err := (&call{unread: 90}).allow(m.Payload, []offload.File{{Size: 100}})
		if err == nil && (r.File != 0 || r.Size == 0 || r.Size > 90 || r.Offset > 100 || r.Offset+r.Size > 100) {
			t.Errorf("allowed %+v", r)
		}
	})
}

func encode(m Message) []byte {
	var b bytes.Buffer
	_ = (&Pipes{Out: &b}).Send(m) // a buffer cannot fail
	return b.Bytes()
}
