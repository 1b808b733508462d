//go:build !js

package journal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"
)

// The form of a bbolt file, version 2. bbolt trusts what is in a page: a wrong number makes it crash, or use all
// memory, on goroutines where nobody can catch it. So the pages are checked here first.
const (
	pageHead     = 16 // id, flags (16 bits), count (16), overflow (32)
	elementSize  = 16
	bucketHead   = 16 // root page, sequence
	metaSize     = 64 // behind the page's head, its checksum included
	metaMagic    = 0xED0CDAED
	metaVersion  = 2
	noFreelist   = 1<<64 - 1
	pageBranch   = 1
	pageLeaf     = 2
	entryBucket  = 1
	maxPageSize  = 64 << 10
	maxPageDepth = 16 // a tree of 2-element pages of this depth would have 65,536 leaves
)

// Numbers in the file have the machine's byte order.
var u16, u64 = binary.NativeEndian.Uint16, binary.NativeEndian.Uint64

func u32(b []byte) uint64 { return uint64(binary.NativeEndian.Uint32(b)) }

type pageChecker struct {
	r    io.ReaderAt
	size uint64 // bytes of a page
	end  uint64 // pages below this number may be used
	seen map[uint64]bool
}

func checkPages(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	size, root, end, err := newestMeta(f, info.Size())
	if err != nil {
		return err
	}
	if end < 4 || end > uint64(info.Size())/size {
		return fmt.Errorf("the header declares %d pages of %d bytes, but the file has %d bytes", end, size, info.Size())
	}
	c := pageChecker{r: f, size: size, end: end, seen: map[uint64]bool{0: true, 1: true}}
	return c.bucket(root, true)
}

// newestMeta finds the newer of the two descriptions at the start. A power cut may leave one of them half written.
func newestMeta(r io.ReaderAt, size int64) (pageSize, root, end uint64, err error) {
	newest := uint64(0)
	found := false
	try := func(at int64) uint64 {
		b := make([]byte, pageHead+metaSize)
		if _, err := r.ReadAt(b, at); err != nil {
			return 0
		}
		m := b[pageHead:]
		h := fnv.New64a()
		h.Write(m[:metaSize-8])
		ps := u32(m[8:])
		if u32(m) != metaMagic || u32(m[4:]) != metaVersion || h.Sum64() != u64(m[metaSize-8:]) ||
			ps < 512 || ps > maxPageSize || ps&(ps-1) != 0 || u64(m[32:]) != noFreelist {
			return 0
		}
		if txid := u64(m[48:]); !found || txid > newest {
			newest, found = txid, true
			pageSize, root, end = ps, u64(m[16:]), u64(m[40:])
		}
		return ps
	}
	second := try(0)
	if second != 0 {
		try(int64(second))
	} else {
		for ps := int64(1024); ps <= maxPageSize && ps < size; ps *= 2 {
			try(ps)
		}
	}
	if !found {
		return 0, 0, 0, errors.New("invalid journal header")
	}
	return pageSize, root, end, nil
}

func ordered() func(key []byte) error {
	var last []byte
	return func(key []byte) error {
		if last != nil && bytes.Compare(key, last) <= 0 {
			return errors.New("its keys are out of order")
		}
		last = append(last[:0], key...)
		return nil
	}
}

func (c *pageChecker) bucket(root uint64, top bool) error {
	next := ordered()
	return c.tree(root, 0, func(key, value []byte, isBucket bool) error {
		switch err := next(key); {
		case err != nil:
			return err
		case isBucket != top:
			return errors.New("found a bucket where a value was expected, or vice versa")
		case !isBucket:
			return nil
		case len(value) < bucketHead:
			return errors.New("a bucket is truncated")
		}
		if page := u64(value); page != 0 {
			return c.bucket(page, false)
		}
		page := value[bucketHead:] // a small bucket is a page inside of a value
		if len(page) < pageHead || pageFlags(page) != pageLeaf {
			return errors.New("an inline bucket is not a leaf page")
		}
		next := ordered()
		return eachLeaf(page, func(key, _ []byte, isBucket bool) error {
			if isBucket {
				return errors.New("an inline bucket contains another bucket")
			}
			return next(key)
		})
	})
}

func (c *pageChecker) tree(id uint64, depth int, visit func(key, value []byte, isBucket bool) error) error {
	if depth > maxPageDepth {
		return errors.New("its pages are nested too deeply")
	}
	page, err := c.page(id)
	if err != nil {
		return err
	}
	switch pageFlags(page) {
	case pageLeaf:
		err = eachLeaf(page, visit)
	case pageBranch:
		err = eachBranch(page, func(key []byte, child uint64) error {
			first := true
			return c.tree(child, depth+1, func(k, v []byte, isBucket bool) error {
				if first && bytes.Compare(k, key) < 0 {
					return errors.New("a page's first key sorts before its key in the parent page")
				}
				first = false
				return visit(k, v, isBucket)
			})
		})
	default:
		err = errors.New("neither a branch nor a leaf page")
	}
	if err != nil {
		return fmt.Errorf("page %d: %w", id, err)
	}
	return nil
}

func (c *pageChecker) page(id uint64) ([]byte, error) {
	if id < 2 || id >= c.end {
		return nil, fmt.Errorf("page %d is out of range (%d pages)", id, c.end)
	}
	head := make([]byte, pageHead)
	if _, err := c.r.ReadAt(head, int64(id*c.size)); err != nil {
		return nil, fmt.Errorf("page %d: %w", id, err)
	}
	more := u32(head[12:])
	if u64(head) != id || more >= c.end-id {
		return nil, fmt.Errorf("page %d: invalid header (page ID %d, %d overflow pages)", id, u64(head), more)
	}
	for k := id; k <= id+more; k++ {
		if c.seen[k] {
			return nil, fmt.Errorf("page %d is used twice", k)
		}
		c.seen[k] = true
	}
	b := make([]byte, (1+more)*c.size)
	if _, err := c.r.ReadAt(b, int64(id*c.size)); err != nil {
		return nil, fmt.Errorf("page %d: %w", id, err)
	}
	return b, nil
}

func pageFlags(page []byte) uint16 { return u16(page[8:]) }

// eachElement calls visit with the rest of the page from each element on, because an element's offsets count from there.
func eachElement(page []byte, visit func(element []byte) error) error {
	for n := range int(u16(page[10:])) {
		at := pageHead + n*elementSize
		if at+elementSize > len(page) {
			return errors.New("it has more elements than it can hold")
		}
		if err := visit(page[at:]); err != nil {
			return err
		}
	}
	return nil
}

func part(from []byte, at, n uint64) ([]byte, error) {
	if at > uint64(len(from)) || n > uint64(len(from))-at {
		return nil, errors.New("an element extends past the end of its page")
	}
	return from[at : at+n], nil
}

func eachLeaf(page []byte, visit func(key, value []byte, isBucket bool) error) error {
	return eachElement(page, func(e []byte) error {
		kind, offset, keySize, valueSize := u32(e), u32(e[4:]), u32(e[8:]), u32(e[12:])
		both, err := part(e, offset, keySize+valueSize)
		if err != nil {
			return err
		}
		if kind > entryBucket || keySize == 0 {
			return errors.New("an element has an unknown type or no key")
		}
		return visit(both[:keySize], both[keySize:], kind == entryBucket)
	})
}

func eachBranch(page []byte, visit func(key []byte, child uint64) error) error {
	if u16(page[10:]) == 0 {
		return errors.New("empty branch page")
	}
	next := ordered()
	return eachElement(page, func(e []byte) error {
		key, err := part(e, u32(e), u32(e[4:]))
		if err == nil {
			err = next(key)
		}
		if err != nil {
			return err
		}
		return visit(key, u64(e[8:]))
	})
}
