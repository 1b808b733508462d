package gateway

import (
	"crypto/md5"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	//lint:ignore SA1019 bcrypt is built on it, and package bcrypt cannot hash with a given salt
	"golang.org/x/crypto/blowfish"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
)

// A BOINC server stores bcrypt's hash of what clients send as the password. An imported login seals the authenticator
// with that hash, and keeps only its salt and cost. So old passwords work, but no password hash reaches the cluster.

// The costs of bcrypt that a login can have. The highest takes about a second.
const (
	minCost = 4
	maxCost = 14
)

// bcryptText is the encoding of the salt and the hash in "$2y$10$…".
var bcryptText = base64.NewEncoding("./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789").WithPadding(base64.NoPadding)

// bcryptHash is the part of bcrypt's output that its text contains.
type bcryptHash [23]byte

// ImportLogin converts the columns id, email_addr and passwd_hash of a BOINC server's user. If the hash has an unknown
// form, ok is false, and no password opens the login.
func ImportLogin(a Authenticator, id uint32, email, stored string) (login state.BoincLogin, ok bool) {
	salt := a.Derive("salt", 0)
	login = state.BoincLogin{
		Email: EmailHash(email), Salt: [16]byte(salt[:]),
		WeakKey: oldWeakHash(fmt.Sprintf("%d_%x", id, md5.Sum([]byte(a.Text()+stored)))),
	}
	if password, plain := parseHash(stored); plain { // as stored before 2018
		login.Cost = minCost // a higher cost would make a large import take hours
		login.Sealed = bcrypt(password, login.Salt, login.Cost).mask(a)
		return login, true
	}
	cost, oldSalt, hash, ok := parseBcrypt(stored)
	if ok {
		login.Cost, login.Salt, login.Sealed = cost, oldSalt, hash.mask(a)
	}
	return login, ok
}

func parseBcrypt(text string) (cost uint8, salt [16]byte, hash bcryptHash, ok bool) {
	const saltLength, hashLength = 22, 31
	fields := strings.Split(text, "$")
	if len(fields) != 4 || !strings.HasPrefix(fields[1], "2") || len(fields[3]) != saltLength+hashLength {
		return 0, salt, hash, false
	}
	n, _ := strconv.ParseUint(fields[2], 10, 8)
	s, _ := bcryptText.DecodeString(fields[3][:saltLength]) // after an error, they are too short
	h, _ := bcryptText.DecodeString(fields[3][saltLength:])
	if n < minCost || n > maxCost || len(s) != len(salt) || len(h) != len(hash) {
		return 0, salt, hash, false
	}
	return uint8(n), [16]byte(s), bcryptHash(h), true
}

// bcrypt hashes the hex digits of a password's MD5, as PHP's password_hash does.
func bcrypt(password state.BoincHash, salt [16]byte, cost uint8) bcryptHash {
	key := append(hex.AppendEncode(nil, password[:]), 0)
	cipher, _ := blowfish.NewSaltedCipher(key, salt[:]) // only an empty key fails
	for range 1 << cost {
		blowfish.ExpandKey(key, cipher)
		blowfish.ExpandKey(salt[:], cipher)
	}
	text := []byte("OrpheanBeholderScryDoubt")
	for at := 0; at < len(text); at += blowfish.BlockSize {
		for range 64 {
			cipher.Encrypt(text[at:], text[at:])
		}
	}
	return bcryptHash(text)
}

// mask seals an authenticator, or opens it.
func (h bcryptHash) mask(secret [16]byte) (masked [16]byte) {
	pad := sha256.Sum256(h[:])
	subtle.XORBytes(masked[:], secret[:], pad[:])
	return masked
}

func oldWeakHash(weakKey string) task.Digest { return weakHash("imported", []byte(weakKey)) }

// oldWeakKeyOwner returns the user's ID in a BOINC server's weak key, or 0 if the text is not such a key.
func oldWeakKeyOwner(text string) uint32 {
	number, digits, _ := strings.Cut(text, "_")
	id, err := strconv.ParseUint(number, 10, 32)
	if _, ok := parseHash(digits); !ok || err != nil {
		return 0
	}
	return uint32(id)
}

// verifyOldWeakKey returns the public key of the account for which the old server issued a weak key.
func (s *Server) verifyOldWeakKey(text string) (account task.Key, ok bool) {
	hash := oldWeakHash(text)
	s.Node.View(func(st *state.State) {
		if b, open := st.Boinc.ByOldID(oldWeakKeyOwner(text)); open && subtle.ConstantTimeCompare(b.Login.WeakKey[:], hash[:]) == 1 {
			account, ok = st.Account(b.Account).Key, true
		}
	})
	return account, ok
}
