package control

import (
	"context"
	"net/http"
)

type stopKey struct{}

// Stoppable returns a context that AskStop cancels, provided that Serve is given this context or one derived from it.
// The request thus ends the whole process in the same way as Ctrl-C.
func Stoppable(ctx context.Context) context.Context {
	ctx, stop := context.WithCancel(ctx)
	return context.WithValue(ctx, stopKey{}, stop)
}

func stopHandler(serving context.Context) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		stop, ok := serving.Value(stopKey{}).(context.CancelFunc)
		if !ok {
			http.Error(w, "the client is testing an update; try again in a minute", http.StatusConflict)
			return
		}
		send(w, struct{}{})
		stop()
	}
}

// AskStop asks a running client to stop. It does not wait for the client to exit.
func AskStop(ctx context.Context, dir string) error {
	return call(ctx, dir, http.MethodPost, "/stop", nil, &struct{}{})
}
