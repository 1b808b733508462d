//go:build js

// Package browser is what Go needs to call a browser: it waits for promises, and copies bytes both ways.
package browser

import (
	"context"
	"errors"
	"io"
	"syscall/js"
)

// Await returns what a promise comes to, or why it was rejected, or the cause of ctx's end.
func Await(ctx context.Context, promise js.Value) (js.Value, error) {
	type outcome struct {
		value js.Value
		err   error
	}
	settled := make(chan outcome, 1)
	var fulfilled, rejected js.Func
	settle := func(o outcome) any {
		fulfilled.Release()
		rejected.Release()
		settled <- o
		return nil
	}
	fulfilled = js.FuncOf(func(_ js.Value, args []js.Value) any { return settle(outcome{value: args[0]}) })
	rejected = js.FuncOf(func(_ js.Value, args []js.Value) any {
		return settle(outcome{err: errors.New(args[0].Get("message").String())})
	})
	promise.Call("then", fulfilled, rejected)
	select {
	case o := <-settled:
		return o.value, o.err
	case <-ctx.Done():
		return js.Undefined(), context.Cause(ctx)
	}
}

// Array is a copy of b as a Uint8Array.
func Array(b []byte) js.Value {
	array := js.Global().Get("Uint8Array").New(len(b))
	js.CopyBytesToJS(array, b)
	return array
}

// Bytes is a copy of a Uint8Array.
func Bytes(array js.Value) []byte {
	b := make([]byte, array.Length())
	js.CopyBytesToGo(b, array)
	return b
}

// Reader reads what has a method read, as the reader of a ReadableStream does.
type Reader struct {
	Context context.Context
	From    js.Value
	left    []byte
}

// Read reads.
func (r *Reader) Read(b []byte) (int, error) {
	for len(r.left) == 0 {
		next, err := Await(r.Context, r.From.Call("read"))
		if err != nil {
			return 0, err
		}
		if next.Get("done").Bool() {
			return 0, io.EOF
		}
		r.left = Bytes(next.Get("value"))
	}
	n := copy(b, r.left)
	r.left = r.left[n:]
	return n, nil
}
