package main

import (
	"io"

	"github.com/sheafgrid/sheaf/addons/cpython"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/licenses"
)

type licensesCommand struct{}

func (*licensesCommand) Run(a *app) error {
	text := licenses.Text() + cpython.Tools{Cache: userdir.Cache()}.Licenses()
	if a.JSON {
		a.Print(map[string]string{"text": text})
		return nil
	}
	_, err := io.WriteString(a.Stdout, text)
	return err
}
