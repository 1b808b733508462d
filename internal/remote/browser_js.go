package remote

import (
	"fmt"
	"io"

	"github.com/sheafgrid/sheaf/protocol"
)

// A tab speaks with the cluster's members alone, by its browser's connections. It compresses no upload: zstd would make
// its client a tenth larger.

const direct = false

type sessions struct{} // the browser resumes TLS sessions itself

func (*lines) connect(*line, protocol.Address) {}

// unreachable cannot say why: a browser does not tell.
func unreachable(base string, _ error) error { return fmt.Errorf("%w at %s", ErrUnreachable, base) }

func shrinks(int64, Opener) (bool, error) { return false, nil }

func compressed(plain io.Reader) (r io.Reader, end func()) { return plain, func() {} }
