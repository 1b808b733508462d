package formats

import (
	"bytes"
	"crypto"
	"crypto/md5"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/task"
)

// BOINC's clients take one kind of signature: RSA of 1,024 bits over an MD5 digest. Both are weak today.
const (
	keyBits  = 1024
	keyBytes = keyBits / 8
	keyHead  = "1024\n"
)

// ErrSignature says that a signature was not made by a key over these bytes.
var ErrSignature = errors.New("the signature does not match")

// MD5 is the digest by which BOINC names contents: 32 hexadecimal digits in lower case.
type MD5 string

// SumMD5 reads r to its end.
func SumMD5(r io.Reader) (MD5, error) {
	h := md5.New()
	_, err := io.Copy(h, r)
	return MD5(hex.EncodeToString(h.Sum(nil))), err
}

// PublicKey is a code-signing key in BOINC's text, without a newline at the end, as clients keep it.
type PublicKey string

// Signature is a signature in BOINC's text, without a newline at the end.
type Signature string

// Fingerprint is a short name of the key, for people.
func (k PublicKey) Fingerprint() string { return task.Sum([]byte(k)).Short() }

// MD5 is what an earlier key signs to have clients take this one.
func (k PublicKey) MD5() MD5 {
	sum := md5.Sum([]byte(k))
	return MD5(hex.EncodeToString(sum[:]))
}

// Verify checks a signature as BOINC's client does.
func (k PublicKey) Verify(sum MD5, s Signature) error {
	text, ok := strings.CutPrefix(string(k), keyHead)
	numbers, isHex := parseHexLines(text, 2*keyBytes)
	if !ok || !isHex {
		return malformed("not a BOINC public key")
	}
	exponent := new(big.Int).SetBytes(numbers[keyBytes:])
	if exponent.BitLen() > 31 {
		return malformed("the exponent of a public key is too large")
	}
	signature, ok := parseHexLines(string(s), keyBytes)
	if !ok {
		return malformed("not a BOINC signature")
	}
	key := &rsa.PublicKey{N: new(big.Int).SetBytes(numbers[:keyBytes]), E: int(exponent.Int64())}
	if rsa.VerifyPKCS1v15(key, crypto.Hash(0), []byte(sum), signature) != nil {
		return ErrSignature
	}
	return nil
}

// PrivateKey signs code.
type PrivateKey struct{ rsa *rsa.PrivateKey }

// NewKey draws a key.
func NewKey() (PrivateKey, error) {
	k, err := rsa.GenerateKey(rand.Reader, keyBits)
	return PrivateKey{k}, err
}

// Public is the half that clients get: the modulus and the exponent, each in 128 bytes.
func (k PrivateKey) Public() PublicKey {
	numbers := make([]byte, 2*keyBytes)
	k.rsa.N.FillBytes(numbers[:keyBytes])
	big.NewInt(int64(k.rsa.E)).FillBytes(numbers[keyBytes:])
	return PublicKey(keyHead + hexLines(numbers))
}

// Sign signs the digits of a digest themselves, padded as PKCS #1 v1.5 says.
func (k PrivateKey) Sign(sum MD5) (Signature, error) {
	b, err := rsa.SignPKCS1v15(nil, k.rsa, crypto.Hash(0), []byte(sum))
	return Signature(hexLines(b)), err
}

// hexLines is BOINC's text for bytes: 32 of them a line, and a line with a dot.
func hexLines(b []byte) string {
	var text strings.Builder
	for line := range slices.Chunk(b, 32) {
		text.WriteString(hex.EncodeToString(line) + "\n")
	}
	return text.String() + "."
}

// parseHexLines reads what hexLines made of so many bytes, and nothing else.
func parseHexLines(text string, size int) ([]byte, bool) {
	if len(text) > 3*size {
		return nil, false
	}
	b, err := hex.DecodeString(strings.ReplaceAll(strings.TrimSuffix(text, "."), "\n", ""))
	return b, err == nil && len(b) == size && hexLines(b) == text
}

// Keys are an operator's code-signing keys, the one in use first. The earlier ones only vouch for it, to clients that
// have not called since it was made.
type Keys []PrivateKey

// MaxKeys is how many keys a file may hold.
const MaxKeys = 64

const keyBlock = "RSA PRIVATE KEY"

// Encode makes the key file: PKCS #1 in PEM, one block for each key.
func (keys Keys) Encode() (b []byte) {
	for _, k := range keys {
		b = append(b, pem.EncodeToMemory(&pem.Block{Type: keyBlock, Bytes: x509.MarshalPKCS1PrivateKey(k.rsa)})...)
	}
	return b
}

// keyNumbers returns the bytes in a key file that BOINC's crypt_prog wrote, however its lines end.
func keyNumbers(file []byte, size int) ([]byte, bool) {
	text, ok := strings.CutPrefix(strings.Join(strings.Fields(strings.TrimPrefix(string(file), "\ufeff")), "\n"), keyHead)
	numbers, isHex := parseHexLines(text, size)
	return numbers, ok && isHex
}

// DecodePublicKey reads a BOINC project's code_sign_public.
func DecodePublicKey(file []byte) (PublicKey, error) {
	numbers, ok := keyNumbers(file, 2*keyBytes)
	if !ok {
		return "", malformed("not a BOINC public key")
	}
	return PublicKey(keyHead + hexLines(numbers)), nil
}

// decodeBOINCKey reads the numbers of a code_sign_private: the modulus, both exponents, both primes, and three that follow
// from those.
func decodeBOINCKey(numbers []byte) (Keys, error) {
	next := func(size int) *big.Int {
		n := new(big.Int).SetBytes(numbers[:size])
		numbers = numbers[size:]
		return n
	}
	k := &rsa.PrivateKey{PublicKey: rsa.PublicKey{N: next(keyBytes), E: int(next(keyBytes).Int64())}}
	k.D, k.Primes = next(keyBytes), []*big.Int{next(keyBytes / 2), next(keyBytes / 2)}
	k.Precompute()
	if k.N.BitLen() != keyBits || k.Validate() != nil {
		return nil, malformed("the key's numbers do not fit together")
	}
	return Keys{{k}}, nil
}

// DecodeKeys reads a key file, or a BOINC project's code_sign_private.
func DecodeKeys(b []byte) (keys Keys, err error) {
	if numbers, ok := keyNumbers(b, 3*keyBytes+5*keyBytes/2); ok {
		return decodeBOINCKey(numbers)
	}
	for len(keys) == 0 || len(bytes.TrimSpace(b)) > 0 {
		var block *pem.Block
		if block, b = pem.Decode(b); block == nil || block.Type != keyBlock || len(keys) == MaxKeys {
			return nil, malformed("expected 1 to %d PEM blocks of type %s, or BOINC's code_sign_private", MaxKeys, keyBlock)
		}
		if len(block.Bytes) > 8*keyBytes {
			return nil, malformed("a key is larger than the %d bits that BOINC supports", keyBits)
		}
		k, err := x509.ParsePKCS1PrivateKey(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
		}
		if k.N.BitLen() != keyBits {
			return nil, malformed("a key has %d bits, but BOINC requires %d", k.N.BitLen(), keyBits)
		}
		keys = append(keys, PrivateKey{k})
	}
	return keys, nil
}
