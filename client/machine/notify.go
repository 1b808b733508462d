package machine

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/godbus/dbus/v5"
)

const (
	notifications = "org.freedesktop.Notifications"
	notifyWithin  = 5 * time.Second // the bus may have to start the program that shows them
)

// markup escapes what a desktop would take for links and pictures: a text may quote what a cluster said.
var markup = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

// Notify shows a notice on the desktop of the user that this process runs as, on Linux.
func Notify(ctx context.Context, title, text string) error {
	if runtime.GOOS != "linux" {
		return errors.ErrUnsupported
	}
	ctx, cancel := context.WithTimeout(ctx, notifyWithin)
	defer cancel() // it closes the connection
	bus, err := dbus.SessionBusPrivateNoAutoStartup(dbus.WithContext(ctx))
	if err == nil {
		err = bus.Auth(nil)
	}
	if err == nil {
		err = bus.Hello()
	}
	if err != nil {
		return fmt.Errorf("the desktop's message bus: %w", err)
	}
	desktop := bus.Object(notifications, "/org/freedesktop/Notifications")
	var can []string
	if err := desktop.CallWithContext(ctx, notifications+".GetCapabilities", 0).Store(&can); err != nil {
		return fmt.Errorf("desktop notifications are unavailable: %w", err)
	}
	if slices.Contains(can, "body-markup") {
		text = markup.Replace(text)
	}
	const replacesNone, usualTime = uint32(0), int32(-1)
	hints := map[string]dbus.Variant{"suppress-sound": dbus.MakeVariant(true)}
	return desktop.CallWithContext(ctx, notifications+".Notify", 0, "Sheaf", replacesNone, "dialog-information", title, text, []string{}, hints, usualTime).Err
}
