package offload_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
	"github.com/sheafgrid/sheaf/internal/tensor"
	"github.com/sheafgrid/sheaf/internal/tensor/sample"
)

func FuzzCheckList(f *testing.F) {
	b := sample.NewBuilder(1)
	b.Floats(1, 16)
	valid := offload.AppendList(nil, b.List)
	for _, seed := range [][]byte{valid, valid[:70], {0xff, 0xff, 0xff, 0xff}, nil} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, encoded []byte) {
		l, _, err := offload.CheckList(offload.Task{Room: 1 << 20, Files: []offload.File{{Size: 1 << 20}}}.NewChecker(), encoded)
		switch {
		case err == nil && !bytes.Equal(offload.AppendList(nil, l), encoded):
			t.Errorf("the list became %+v", l)
		case err != nil && (bytes.Equal(encoded, valid) || !errors.Is(err, tensor.ErrInvalid) && !errors.Is(err, tensor.ErrMemory)):
			t.Error(err)
		}
	})
}
