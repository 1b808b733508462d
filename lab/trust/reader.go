package trust

import (
	"errors"

	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
)

// ErrScenario is wrapped by every error about what a scenario says.
var ErrScenario = errors.New("scenario cannot be used")

// MaxScenario is the most bytes that a scenario may have.
const MaxScenario = 1 << 20

// reader reads a scenario file.
type reader struct{ yamlfile.Reader }

func newReader() *reader {
	return &reader{yamlfile.Reader{What: "scenario", Most: MaxScenario, Empty: "the file is empty; specify at least one setting, such as hosts: 100"}}
}
