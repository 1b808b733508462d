package boinc

import (
	"crypto/sha256"
	"fmt"

	"github.com/sheafgrid/sheaf/coordinator/state"
)

// pathAccount is the page of an account, below a coordinator's address.
const pathAccount = "home.php"

// noticesPath is an account's feed, below a coordinator's address. The scheduler names it in rss_feeds.
func noticesPath(b *state.BoincAccount) string {
	return fmt.Sprintf("notices.php?userid=%d&auth=%s", b.Account, noticesToken(b))
}

// noticesToken opens the feed and nothing else: clients write its address into their logs.
func noticesToken(b *state.BoincAccount) string {
	sum := sha256.Sum256(append([]byte("sheaf boinc notices\x00"), b.Login.Salt[:]...))
	return fmt.Sprintf("%x", sum[:16])
}
