package sharedcache

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"hash"
	"io"

	"github.com/sheafgrid/sheaf/task"
)

// Code keeps a node's compiled programs from one allocation to the next. It implements sandbox.CodeArchive.
//
// Machine code has no known digest, so entries are authenticated with Secret. Nodes never use each other's code: one
// faulty node could otherwise make several machines agree on a wrong result.
type Code struct {
	Cache  *Cache
	Secret []byte
	Node   string
}

// Load writes the code stored under a key to w, and reports whether it is authentic and at most limit bytes long.
func (c Code) Load(ctx context.Context, key string, limit int64, w io.Writer) bool {
	content := c.Cache.open(ctx, c.name(key))
	if content == nil {
		return false
	}
	defer content.Close()
	tag, mac := make([]byte, sha256.Size), c.mac("code", key)
	if _, err := io.ReadFull(content, tag); err != nil {
		return false
	}
	_, err := io.Copy(io.MultiWriter(w, mac), io.LimitReader(content, limit))
	return err == nil && hmac.Equal(tag, mac.Sum(nil))
}

// Store saves code under a key.
func (c Code) Store(ctx context.Context, key string, code []byte) {
	mac := c.mac("code", key)
	mac.Write(code)
	c.Cache.Put(ctx, c.name(key), int64(sha256.Size+len(code)), io.MultiReader(bytes.NewReader(mac.Sum(nil)), bytes.NewReader(code)))
}

func (c Code) name(key string) task.Digest { return task.Digest(c.mac("name", key).Sum(nil)) }

func (c Code) mac(purpose, key string) hash.Hash {
	mac := hmac.New(sha256.New, c.Secret)
	fmt.Fprintf(mac, "sheaf shared %s 1\n%q %q\n", purpose, c.Node, key)
	return mac
}
