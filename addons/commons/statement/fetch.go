package statement

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"io"
	"net/url"

	"github.com/sheafgrid/sheaf/protocol"
)

// Source is a connection to the cluster that issues a statement.
type Source interface {
	Stream(ctx context.Context, path string, key ed25519.PrivateKey) (io.ReadCloser, error)
}

// Fetch downloads a giver's statement, without verifying it. The request is signed unless reader is nil.
func Fetch(ctx context.Context, from Source, giver Party, period Period, reader ed25519.PrivateKey) ([]byte, error) {
	path, query := protocol.PathAccountStatement+giver.Key, url.Values{"from": {period.From}, "to": {period.To}}
	if giver.Kind == Cluster {
		path = protocol.PathLenderStatement
		query.Set("lender", giver.Key)
	}
	body, err := from.Stream(ctx, path+"?"+query.Encode(), reader)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	file, err := io.ReadAll(io.LimitReader(body, MaxFile+1))
	if len(file) > MaxFile {
		return nil, fmt.Errorf("the statement is larger than %d MiB; choose a shorter period", MaxFile>>20)
	}
	return file, err
}
