package invite_test

import (
	"bytes"
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"reflect"
	"testing"

	"github.com/sheafgrid/sheaf/addons/site/invite"
	"github.com/sheafgrid/sheaf/internal/integrity/identity"
)

func invitation(t testing.TB) identity.Invitation {
	account := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{7}, ed25519.SeedSize))
	i, err := invite.New(account, bytes.NewReader(make([]byte, ed25519.SeedSize)))
	if err != nil {
		t.Fatal(err)
	}
	if code, _ := base64.RawURLEncoding.DecodeString(invite.Code(i)); bytes.Contains(code, account.Seed()) {
		t.Fatal("the code holds the account's secret")
	}
	return i
}

func TestAnInvitationIsWholeOrRefused(t *testing.T) {
	want := invitation(t)
	code := invite.Code(want)
	if got, err := invite.Parse(code); err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v, %v", got, err)
	}
	for at := range code {
		changed := []byte(code)
		changed[at] ^= 1
		for _, wrong := range []string{code[:at], string(changed), code[:at] + "\n" + code[at+1:]} {
			if _, err := invite.Parse(wrong); !errors.Is(err, invite.ErrCode) {
				t.Errorf("%q: %v", wrong, err)
			}
		}
	}
}

func FuzzParseInvitation(f *testing.F) {
	good := invitation(f)
	f.Add(invite.Code(good))
	f.Fuzz(func(t *testing.T, code string) {
		if i, err := invite.Parse(code); err == nil && invite.Code(i) != code {
			t.Errorf("%q is read as %q", code, invite.Code(i))
		}
	})
}
