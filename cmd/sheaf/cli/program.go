package cli

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/publisher"
)

// ContractFlag overrides the automatic choice of a program's contract (its ABI version).
type ContractFlag struct {
	Contract wasm.Contract `help:"Sandbox ABI version: w1, or w2, which adds a working directory, /tmp, freopen and realpath. Default: the version reported by sheaf app build." placeholder:"NAME" rare:""`
}

// ExplainProgram adds the program's path to an error about the program. It returns nil for nil.
func ExplainProgram(path string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, publisher.ErrProgram):
		return fmt.Errorf("%s %w", path, err)
	case errors.Is(err, fs.ErrNotExist):
		return publisher.CodeNotFound.Errorf("file %s does not exist", path)
	}
	return fmt.Errorf("program %s: %w", path, err)
}
