package volumes

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

const (
	dirName      = "volumes"
	newName      = dirName + "/new" // a volume whose table is being written
	volumeSuffix = ".volume"

	blockSize = 4 << 10
	slotSize  = 64
	slotCount = 1024
	tableSize = slotCount * slotSize

	// Overhead is the bytes that a volume puts before each record.
	Overhead = slotSize

	// MaxRecord bounds a record, in bytes.
	MaxRecord = storage.MaxSmallSize + blockSize - Overhead

	maxVolumeSize = tableSize + slotCount*(MaxRecord+Overhead)
)

// state is the first byte of a slot.
type state byte

const (
	stateDamaged state = iota // never written, so a table that was overwritten with zeros counts as damaged
	stateUnused
	stateLive
	stateDeleted
	stateErased
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// location is what a slot says about a record.
type location struct {
	digest task.Digest
	volume uint32
	offset uint32 // of the label
	length uint32 // of the record
	crc    uint32 // of the record
	size   uint32 // of the blob
	slot   uint16
}

// span returns the bytes of disk that the label and the record take.
func (l location) span() int64 {
	return (int64(l.length) + slotSize + blockSize - 1) / blockSize * blockSize
}

// end returns the offset at which the next label may begin.
func (l location) end() int64 { return int64(l.offset) + l.span() }

// appendSlot appends the slot of a record. An erased slot keeps only the record's extent.
func appendSlot(b []byte, st state, l location) []byte {
	if st == stateErased {
		l = location{volume: l.volume, slot: l.slot, offset: l.offset, length: l.length}
	}
	start := len(b)
	b = append(b, byte(st), 0)
	b = binary.BigEndian.AppendUint16(b, l.slot)
	for _, field := range [...]uint32{l.offset, l.length, l.crc, l.size} {
		b = binary.BigEndian.AppendUint32(b, field)
	}
	b = append(b, l.digest[:]...)
	b = binary.BigEndian.AppendUint64(b, 0)
	return binary.BigEndian.AppendUint32(b, slotCRC(l.volume, b[start:]))
}

func slotCRC(volume uint32, fields []byte) uint32 {
	return crc32.Checksum(fields, castagnoli) ^ volume
}

// parseSlot decodes the slot or label at the front of b, and reports whether it is valid.
func parseSlot(b []byte, volume uint32) (state, location, bool) {
	if len(b) < slotSize || binary.BigEndian.Uint32(b[slotSize-4:]) != slotCRC(volume, b[:slotSize-4]) {
		return 0, location{}, false
	}
	st, l := state(b[0]), location{
		digest: task.Digest(b[20:52]),
		volume: volume,
		offset: binary.BigEndian.Uint32(b[4:]),
		length: binary.BigEndian.Uint32(b[8:]),
		crc:    binary.BigEndian.Uint32(b[12:]),
		size:   binary.BigEndian.Uint32(b[16:]),
		slot:   binary.BigEndian.Uint16(b[2:]),
	}
	inBounds := l.offset >= tableSize && l.offset%blockSize == 0 && l.length <= MaxRecord && l.end() <= maxVolumeSize
	return st, l, l.slot < slotCount && (st == stateUnused || inBounds && st >= stateLive && st <= stateErased)
}

func volumeName(number uint32) string { return fmt.Sprintf("%s/%08x%s", dirName, number, volumeSuffix) }

// parseVolumeName returns the number of a volume from the base name of its file, and false for any other file.
func parseVolumeName(name string) (uint32, bool) {
	n, err := strconv.ParseUint(strings.TrimSuffix(name, volumeSuffix), 16, 32)
	return uint32(n), err == nil && volumeName(uint32(n)) == dirName+"/"+name
}
