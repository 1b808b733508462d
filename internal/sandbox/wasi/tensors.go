package wasi

import (
	"errors"
	"fmt"

	"github.com/sheafgrid/sheaf/internal/tensor"
	"github.com/sheafgrid/sheaf/task"
)

// tensorVariable tells a program how many bytes its tensors may have, unless that is 0.
const tensorVariable = "SHEAF_TENSOR_MEMORY"

// tensors is the system's side of a program's tensors. They are never saved: each beginning of the program has none.
type tensors struct {
	room      uint64
	inputs    []Input
	newDevice func([]Input) tensor.Device

	checker *tensor.Checker // nil until the program's first list
	device  tensor.Device   // nil until its first valid list
	failure error
	only    bool // any other call stops the program
}

// AllowOnlyTensors keeps the program from changing anything that Save writes, or ends that.
func (s *System) AllowOnlyTensors(only bool) { s.tensors.only = only }

// tensorsV1(ops *Op, count, data *u32, dataBytes, reply *u8, replyBytes) runs a list, or else stops the program.
func (s *System) tensorsV1(c call) error {
	ops, err1 := c.window(c.u32(0), uint64(c.u32(1))*uint64(tensor.OpSize))
	data, err2 := c.window(c.u32(2), uint64(c.u32(3)))
	reply, err3 := c.window(c.u32(4), uint64(c.u32(5)))
	if errors.Join(err1, err2, err3) != nil {
		return s.refuseList(fmt.Errorf("%w: it lies outside of the program's memory", tensor.ErrInvalid))
	}
	list, err := tensor.Decode(ops, data)
	if err != nil {
		return s.refuseList(err)
	}
	cost, err := s.checkList(list, len(reply))
	if err != nil {
		return s.refuseList(err)
	}
	if err := s.work.spend(cost.Work + s.work.moved(uint64(len(data)))); err != nil {
		return err
	}
	t := &s.tensors
	if t.device == nil {
		t.device = t.newDevice(t.inputs)
	}
	t.failure = t.device.Run(list, reply)
	if t.failure != nil {
		return stop(task.ExitUnreachable) // Failure overrules the exit
	}
	return nil
}

// checkList replaces the descriptor in each Load by the index of its input, and then validates the list.
func (s *System) checkList(list tensor.List, replyBytes int) (tensor.Cost, error) {
	for i := range list.Ops {
		op := &list.Ops[i]
		if op.Code != tensor.Load {
			continue
		}
		d, err := s.fileAt(op.File)
		if err != nil || d.body.fixed == nil {
			return tensor.Cost{}, fmt.Errorf("%w: operation %d loads from the descriptor %d, which is not an open input", tensor.ErrInvalid, i, op.File)
		}
		op.File = uint32(d.node.input)
	}
	t := &s.tensors
	if t.checker == nil {
		var sizes []int64
		for _, in := range t.inputs {
			sizes = append(sizes, in.Reader().Size())
		}
		t.checker = tensor.NewChecker(t.room, sizes)
	}
	cost, err := t.checker.Check(list)
	if err == nil && cost.Reply != replyBytes {
		err = fmt.Errorf("%w: it reads %d bytes, but its reply has %d", tensor.ErrInvalid, cost.Reply, replyBytes)
	}
	return cost, err
}

func (s *System) refuseList(why error) error {
	s.refused = why.Error()
	if errors.Is(why, tensor.ErrMemory) {
		return stop(task.ExitTensorLimit)
	}
	return stop(task.ExitBadTensors)
}

// Failure returns the error of the device that has stopped the program, if one has. The run then has no result.
func (s *System) Failure() error { return s.tensors.failure }

// digest(fd, digest *[32]u8)
func (s *System) digest(c call, d *descriptor) error {
	w, err := c.result(1, len(task.Digest{}))
	if err != nil {
		return err
	}
	if d.body.fixed == nil {
		return errNotSupported
	}
	known := s.tensors.inputs[d.node.input].Digest
	if known.IsZero() {
		return errNotSupported
	}
	copy(w, known[:])
	return nil
}
