package coordinator

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// RestoreMarker is the file that marks a data directory while a backup is being restored into it. It contains the
// backup's path.
const RestoreMarker = "restore-has-not-ended"

// checkRestored keeps a node from starting in a directory that is only partly restored.
func checkRestored(dir string) error {
	b, err := os.ReadFile(filepath.Join(dir, RestoreMarker))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	file := "FILE"
	if len(b) < 4096 {
		file = strings.TrimSpace(string(b))
	}
	return fmt.Errorf("a restore into the data directory has not finished; run the command again: sheaf operator restore %s --data %s", file, dir)
}
