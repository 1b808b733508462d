package trayapp

import (
	"context"
	"os/exec"
	"time"

	"fyne.io/systray"
	"golang.org/x/sys/windows"

	"github.com/sheafgrid/sheaf/addons/desktop/supervise"
	"github.com/sheafgrid/sheaf/addons/desktop/tray"
	"github.com/sheafgrid/sheaf/internal/pace"
)

const refreshEvery = 2 * time.Second

// showMenu creates the icon's menu, and keeps both up to date until ctx is done.
func showMenu(ctx context.Context, c supervise.Client, quit func()) {
	title := systray.AddMenuItem("Sheaf is starting", "")
	title.Disable()
	systray.AddSeparator()
	open := addItem("&Open Sheaf", func() error {
		if err := supervise.WaitForStart(ctx, c.Dir); err != nil {
			return err
		}
		defer time.Sleep(time.Second / 2) // so that a double click opens only one tab
		return command(ctx, c, "open")
	})
	pause := addItem("&Pause", func() error { return command(ctx, c, "pause") })
	resume := addItem("&Resume", func() error { return command(ctx, c, "resume") })
	hour := addItem("Pause for an &hour", func() error { return command(ctx, c, "pause", "1h") })
	addItem("Show &log", func() error {
		system, err := windows.GetSystemDirectory()
		if err != nil {
			return err
		}
		return exec.Command(system+`\notepad.exe`, supervise.LogFile(c.Dir)).Start()
	})
	systray.AddSeparator()
	addItem("&Quit", func() error { quit(); return nil })
	systray.SetOnTapped(func() {
		select {
		case open.ClickedCh <- struct{}{}:
		default: // the page is already being opened
		}
	})

	go func() {
		for shown := (tray.View{}); ctx.Err() == nil; pace.Sleep(ctx, refreshEvery) {
			v := tray.Look(ctx, c.Dir)
			if v == shown || ctx.Err() != nil {
				continue
			}
			shown = v
			systray.SetIcon(tray.Icon(v.State))
			systray.SetTooltip(v.Tooltip())
			title.SetTitle(v.Title)
			setVisible(pause, v.Answers && v.State != tray.Paused)
			setVisible(resume, v.State == tray.Paused)
			setVisible(hour, v.Answers)
		}
	}()
}

// addItem adds a menu item. Clicks on it are ignored while its action is running.
func addItem(label string, action func() error) *systray.MenuItem {
	item := systray.AddMenuItem(label, "")
	go func() {
		for range item.ClickedCh {
			alert(action())
		}
	}()
	return item
}

func setVisible(item *systray.MenuItem, visible bool) {
	if visible {
		item.Show()
	} else {
		item.Hide()
	}
}
