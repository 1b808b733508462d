package remote

import "io"

// In a tab, the browser negotiates compression and undoes it.
const acceptedEncoding = "identity"

func decompressed(r io.Reader) (io.ReadCloser, error) { return io.NopCloser(r), nil }
