package machine

import (
	"context"
	"time"
)

const notifyWithin = 5 * time.Second // the system may have to start the program that shows notifications

// Notify shows a notification on the desktop of the user that this process runs as. It may take a few seconds.
func Notify(ctx context.Context, title, text string) error {
	ctx, cancel := context.WithTimeout(ctx, notifyWithin)
	defer cancel()
	return notify(ctx, title, text)
}
