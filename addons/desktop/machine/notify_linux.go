package machine

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/godbus/dbus/v5"
)

const notifications = "org.freedesktop.Notifications"

// markup escapes what a desktop would take for links and pictures: a text may quote what a cluster said.
var markup = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

func notify(ctx context.Context, title, text string) error {
	bus, err := sessionBus(ctx)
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

// sessionBus connects to the desktop's message bus, without starting one. The connection closes when ctx ends.
func sessionBus(ctx context.Context) (*dbus.Conn, error) {
	bus, err := dbus.SessionBusPrivateNoAutoStartup(dbus.WithContext(ctx))
	if err == nil {
		err = bus.Auth(nil)
	}
	if err == nil {
		err = bus.Hello()
	}
	return bus, err
}
