// Package driver is the helper's side of package gpu: it confines its process, tests a card, and runs lists on it.
//
// It promises that a card gets work only after it has passed the self-test, and only lists that their task's own
// tensor.Checker has accepted. It starts no goroutine, and loads no driver itself: package vulkan does.
package driver

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"

	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
	"github.com/sheafgrid/sheaf/internal/tensor"
	"github.com/sheafgrid/sheaf/internal/tensor/sample"
	"github.com/sheafgrid/sheaf/task"
)

// Card is an open card. It lasts as long as the process.
type Card struct {
	offload.Info
	Begin func(offload.Task) Device
	Full  error // what a device's error wraps if the card has no room
}

// Device is one task's tensors on a card.
type Device interface {
	tensor.Device
	Close()
}

// Run does what a helper's arguments ask for (gpu.Protocol), until its requests end.
func Run(open func(gpu.Options) (Card, error), args []string, requests io.Reader, replies io.Writer) error {
	if len(args) != 2 || !strings.HasPrefix(args[0], "protocol-") {
		return errors.New("sheaf starts this program to use a GPU. To see what your GPU can do, run: sheaf client doctor")
	}
	var options gpu.Options
	if args[0] != gpu.Protocol || json.Unmarshal([]byte(args[1]), &options) != nil {
		return errors.New("sheaf and sheaf-gpu are from different releases; install both from the same release")
	}
	card, err := open(options)
	if err != nil {
		return err
	}
	if err := card.selfTest(); err != nil {
		return err
	}
	info, err := json.Marshal(card.Info)
	if err != nil {
		return err
	}
	s := &server{Card: card, pipes: gpu.Pipes{In: requests, Out: replies}, guests: map[uint32]guest{}}
	err = s.pipes.Send(gpu.Message{Kind: gpu.Done, Payload: info})
	for err == nil {
		err = s.serve()
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// selfTest tests both ways of keeping weights: a task with more room than the card has keeps them as they are stored.
// The keys are the same each time, so later tests also notice if the card's memory has not kept the weights.
func (c Card) selfTest() error {
	for _, room := range []uint64{sample.Room, math.MaxUint64} {
		number := 0
		err := sample.SelfTest(func(l tensor.List, file io.ReaderAt, reply []byte) error {
			number++
			key := task.Sum(fmt.Append(nil, "self-test ", room, number))
			device := c.Begin(offload.Task{Room: room, Files: []offload.File{{Key: key, Content: file}}})
			defer device.Close()
			return device.Run(l, reply)
		})
		if err != nil {
			return fmt.Errorf("%s failed its self-test: %w", c.Name, err)
		}
	}
	return nil
}

type server struct {
	Card
	pipes  gpu.Pipes
	guests map[uint32]guest // by gpu.Message.Task
}

// guest is a task on the card.
type guest struct {
	Device
	checker *tensor.Checker
}

// serve answers one request. An error ends the helper.
func (s *server) serve() error {
	request, err := s.pipes.Receive()
	if err != nil {
		return err
	}
	answer := gpu.Message{Kind: gpu.Done}
	switch g, known := s.guests[request.Task]; {
	case request.Kind == gpu.Begin && !known:
		err = s.begin(request)
	case request.Kind == gpu.Run && known:
		answer.Payload, err = g.run(request.Payload)
	case request.Kind == gpu.Test:
		err = s.selfTest()
	case request.Kind == gpu.End:
		s.end(request.Task)
		err = s.selfTest()
	default:
		err = fmt.Errorf("unexpected request of kind %d for task %d", request.Kind, request.Task)
	}
	switch {
	case err == nil:
		return s.pipes.Send(answer)
	case errors.Is(err, s.Full):
		answer = gpu.Message{Kind: gpu.Full}
	case errors.Is(err, errUnread):
		answer = gpu.Message{Kind: gpu.Unread}
	default:
		return err
	}
	s.end(request.Task)
	return s.pipes.Send(answer)
}

func (s *server) begin(request gpu.Message) error {
	var t offload.Task
	if err := json.Unmarshal(request.Payload, &t); err != nil {
		return err
	}
	for i := range t.Files {
		t.Files[i].Content = remoteFile{&s.pipes, uint64(i)}
	}
	s.guests[request.Task] = guest{s.Begin(t), t.NewChecker()}
	return nil
}

func (s *server) end(number uint32) {
	if g, known := s.guests[number]; known {
		g.Close()
		delete(s.guests, number)
	}
}

func (g guest) run(encoded []byte) ([]byte, error) {
	list, cost, err := offload.CheckList(g.checker, encoded)
	if err != nil {
		return nil, err
	}
	reply := make([]byte, cost.Reply)
	return reply, g.Run(list, reply)
}

var errUnread = errors.New("a task's input cannot be read")

// remoteFile is an input of the task whose list is running.
type remoteFile struct {
	pipes *gpu.Pipes
	index uint64
}

// ReadAt asks the parent for up to tensor.MaxData bytes.
func (f remoteFile) ReadAt(b []byte, offset int64) (int, error) {
	wanted, _ := binary.Append(nil, binary.LittleEndian, gpu.Range{File: f.index, Offset: uint64(offset), Size: uint64(len(b))}) // numbers cannot fail
	if err := f.pipes.Send(gpu.Message{Kind: gpu.Read, Payload: wanted}); err != nil {
		return 0, err
	}
	answer, err := f.pipes.Receive()
	if err != nil {
		return 0, err
	}
	if answer.Kind != gpu.Bytes || len(answer.Payload) != len(b) {
		return 0, errUnread
	}
	return copy(b, answer.Payload), nil
}
