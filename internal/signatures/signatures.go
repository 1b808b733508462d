// Package signatures verifies Ed25519 signatures for less than the standard library does: two thirds of the time alone,
// and a third of it many at once.
//
// It is pure but for the random numbers it draws, and starts no goroutine.
package signatures

import (
	"encoding/binary"

	"github.com/oasisprotocol/curve25519-voi/primitives/ed25519"
)

// Signed is a message of 32 bytes with what is said to be a key's signature.
type Signed struct {
	Key       [ed25519.PublicKeySize]byte
	Message   [32]byte
	Signature [ed25519.SignatureSize]byte
}

var (
	// alone accepts what the standard library accepts, and nothing else.
	alone = &ed25519.Options{Verify: ed25519.VerifyOptionsStdLib}
	// together differs in what no sum of several signatures can tell apart.
	together = &ed25519.Options{Verify: &ed25519.VerifyOptions{AllowSmallOrderA: true, AllowSmallOrderR: true, AllowNonCanonicalA: true}}
)

// Verify reports whether a signature is the key's.
func (s *Signed) Verify() bool {
	return Verify(s.Key, s.Message[:], s.Signature[:])
}

// Verify reports whether signature is the key's signature of a message of any length.
func Verify(key [ed25519.PublicKeySize]byte, message, signature []byte) bool {
	return len(signature) == ed25519.SignatureSize && ed25519.VerifyWithOptions(key[:], message, signature, alone)
}

// Sign signs a message as the standard library does, in three fifths of its time, for those who sign thousands of times
// a second. Keys of people and their machines are left to the standard library, whose handling of secrets more eyes
// have seen.
func Sign(key []byte, message [32]byte) []byte {
	return ed25519.Sign(key, message[:])
}

// known is how many keys a Verifier remembers, in 1.5 KB each.
const known = 4096

// Verifier verifies many signatures. It remembers the keys that it has met last, with the multiples of their points
// that are made for each verification otherwise: a quarter of what one of several signatures takes. Its zero value is
// ready; it is used by one goroutine at a time.
type Verifier struct {
	keys  [known]*ed25519.ExpandedPublicKey // each where its first bytes say
	batch ed25519.BatchVerifier
}

// All reports whether all signatures are their keys'. It is true where Verify is for each; it can be true where Verify
// is not only for a signature that the key's own holder has made so (by adding a point of small order). Do not use it
// where several machines must come to the same answer.
//
// With random z, the sum of z·(S·B − R − k·A) over all signatures is zero where each of them is, and by chance only
// with a probability of 2⁻¹²⁸ where one is not (Bernstein, Duif, Lange, Schwabe, Yang: High-speed high-security
// signatures, 2012, section 5).
func (v *Verifier) All(batch []Signed) bool {
	v.batch.Reset()
	for i := range batch {
		s := &batch[i]
		key := v.key(&s.Key)
		if key == nil {
			return false
		}
		if len(batch) == 1 {
			return ed25519.VerifyExpandedWithOptions(key, s.Message[:], s.Signature[:], alone)
		}
		v.batch.AddExpandedWithOptions(key, s.Message[:], s.Signature[:], together)
	}
	return v.batch.VerifyBatchOnly(nil) // it draws from crypto/rand
}

// key returns a key with its multiples; nil: it is no point of the curve.
func (v *Verifier) key(k *[ed25519.PublicKeySize]byte) *ed25519.ExpandedPublicKey {
	place := &v.keys[binary.LittleEndian.Uint16(k[:])%known]
	if *place != nil && (*place).CompressedY() == *k {
		return *place
	}
	key, err := ed25519.NewExpandedPublicKey(k[:])
	if err != nil {
		return nil
	}
	*place = key
	return key
}
