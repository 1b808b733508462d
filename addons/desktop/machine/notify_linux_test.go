package machine

import (
	"testing"

	"github.com/godbus/dbus/v5"
)

// board is the part of a desktop that shows notices.
type board struct {
	can   []string
	shown chan [3]string
}

func (b board) GetCapabilities() ([]string, *dbus.Error) { return b.can, nil }

func (b board) Notify(app string, _ uint32, _, title, text string, _ []string, _ map[string]dbus.Variant, _ int32) (uint32, *dbus.Error) {
	b.shown <- [3]string{app, title, text}
	return 1, nil
}

// TestNotify: a notice reaches the desktop, and what a stranger wrote in it is no markup there.
func TestNotify(t *testing.T) {
	nobody(t)
	if Notify(t.Context(), "a", "b") == nil {
		t.Error("it was shown without a bus")
	}
	conn := bus(t, "DBUS_SESSION_BUS_ADDRESS")
	if Notify(t.Context(), "a", "b") == nil {
		t.Error("it was shown without a desktop")
	}
	if _, err := conn.RequestName(notifications, dbus.NameFlagDoNotQueue); err != nil {
		t.Fatal(err)
	}
	for can, want := range map[string]string{"body": "<b>R&D</b>", "body-markup": "&lt;b&gt;R&amp;D&lt;/b&gt;"} {
		b := board{[]string{can}, make(chan [3]string, 1)}
		if err := conn.Export(b, "/org/freedesktop/Notifications", notifications); err != nil {
			t.Fatal(err)
		}
		if err := Notify(t.Context(), "Banned", "<b>R&D</b>"); err != nil {
			t.Fatal(err)
		}
		if got := <-b.shown; got != [3]string{"Sheaf", "Banned", want} {
			t.Errorf("a desktop that can %s shows %q", can, got)
		}
	}
}
