package main

import (
	"io"
	"os"
	"path/filepath"

	"github.com/sheafgrid/sheaf/internal/licenses"
	"github.com/sheafgrid/sheaf/internal/userdir"
	"github.com/sheafgrid/sheaf/publisher/cpython"
)

type licensesCommand struct{}

func (*licensesCommand) Run(a *app) error {
	text := licenses.Text()
	if runtime, err := (cpython.Tools{Cache: userdir.Cache()}).Runtime(a.Context); err == nil {
		notices, _ := os.ReadFile(filepath.Join(filepath.Dir(runtime), "python-licenses.txt")) // a cluster's runtime has none
		text += string(notices)
	}
	if a.JSON {
		a.Print(map[string]string{"text": text})
		return nil
	}
	_, err := io.WriteString(a.Stdout, text)
	return err
}
