package processes

import (
	"context"
	"fmt"
	"os"

	"github.com/sheafgrid/sheaf/internal/fsutil"
)

type programKey struct{}

// WithProgram returns a context in which Program is the given file. It is for programs other than sheaf.
func WithProgram(ctx context.Context, path string) context.Context {
	return context.WithValue(ctx, programKey{}, path)
}

// Program returns the path of the sheaf program to start. By default, that is the running program.
func Program(ctx context.Context) (string, error) {
	path, given := ctx.Value(programKey{}).(string)
	if !given {
		return os.Executable()
	}
	if !fsutil.Exists(path) {
		return "", fmt.Errorf("%s does not exist; build sheaf into that directory, or name another program with --sheaf", path)
	}
	return path, nil
}
