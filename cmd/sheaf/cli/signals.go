package cli

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// RootContext returns a context that ends on Ctrl-C, on SIGTERM, and when the command's terminal is closed, unless the
// command runs under nohup. SIGHUP alone, which log rotation sends, has no effect: files are reloaded when they change.
func RootContext() (context.Context, context.CancelFunc) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	if signal.Ignored(syscall.SIGHUP) {
		return ctx, stop
	}
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	if hasTerminal() {
		go func() {
			for range hangups {
				if terminalCloses() {
					stop()
					return
				}
			}
		}()
	}
	return ctx, stop
}

// terminalCloses waits briefly for the terminal to disappear, because windows and shells send SIGHUP before that.
func terminalCloses() bool {
	for range 50 {
		if !hasTerminal() {
			return true
		}
		time.Sleep(100 * time.Millisecond)
	}
	return false
}

// hasTerminal reports whether this process belongs to a terminal, wherever its output goes.
func hasTerminal() bool {
	f, err := os.OpenFile("/dev/tty", os.O_RDWR|syscall.O_NOCTTY, 0)
	return err == nil && f.Close() == nil
}
