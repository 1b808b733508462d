package boincmove

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"html"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/addons/boinc/gateway"
	"github.com/sheafgrid/sheaf/addons/site/content"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
)

// hostsKeptFor is how recently a host must have called to keep its ID and credit, in days. Most hosts never return.
const hostsKeptFor = 90

func (m *Move) convert(ctx context.Context, d *database, progress Progress) error {
	m.addTeams(d)
	users, secrets := m.usable(d)
	if len(users) == 0 { // a cluster accepts only one import
		return errors.New("the dump has no accounts; make it again, without --no-data")
	}
	if gateway.CreditOf(m.Credit) > state.MaxImportedCredit/2 { // far from the limit, whatever the rounding
		return fmt.Errorf("the accounts have %.3g cobblestones, which is more than the ledger can hold", m.Credit)
	}
	m.accounts = make([]state.ImportedAccount, len(users))
	opens := make([]bool, len(users))
	var g errgroup.Group
	g.SetLimit(runtime.GOMAXPROCS(0))
	for i := 0; i < len(users) && ctx.Err() == nil; i++ {
		g.Go(func() error {
			m.accounts[i], opens[i] = d.account(users[i], secrets[users[i].id])
			return nil
		})
		progress("Converting accounts", int64(i), int64(len(users)))
	}
	_ = g.Wait() // nothing fails
	if ctx.Err() != nil {
		return ctx.Err()
	}
	for i, u := range users {
		m.accounts[i].Name = m.fitName(u.name, u.id, func(name string) bool { return content.CheckName(name) == nil })
		if !opens[i] {
			m.note(lostPasswords, 1)
		}
	}
	m.addHosts(d, secrets)
	m.Accounts, m.Teams, m.Hosts = len(m.accounts), len(m.teams), len(m.hosts)
	return nil
}

// usable returns the users that can be imported, and their authenticators by ID.
func (m *Move) usable(d *database) (users []*user, secrets map[uint32]gateway.Authenticator) {
	secrets = map[uint32]gateway.Authenticator{}
	seen := map[[md5.Size]byte]bool{} // authenticators, and hashes of addresses
	for i := range d.users {
		u := &d.users[i]
		secret, ok := gateway.ParseAuthenticator(u.authenticator)
		email := gateway.EmailHash(u.email)
		_, twice := secrets[u.id]
		switch {
		case strings.HasPrefix(u.authenticator, "deleted"):
			m.note(deletedAccounts, 1)
		case !ok || u.id == 0 || twice || seen[secret] || seen[email]:
			m.note(unusableAccounts, 1)
			m.LostCredit += u.credit.total
		default:
			users, secrets[u.id], seen[secret], seen[email] = append(users, u), secret, true, true
			m.Credit += u.credit.total
		}
	}
	return users, secrets
}

// account converts a user, except for its name. It reports whether the user's password still works.
func (d *database) account(u *user, secret gateway.Authenticator) (a state.ImportedAccount, opens bool) {
	a = state.ImportedAccount{
		Imported: d.imported(u.id, u.credit), Key: protocol.PublicKey(secret.AccountKey()), Created: millis(u.created),
		Public: u.publicID(), Team: u.team, Listed: d.exports(u), HidesHosts: !u.showsHosts,
	}
	a.Login, opens = gateway.ImportLogin(secret, u.id, u.email, u.passwordHash)
	id, err := hex.DecodeString(u.crossProject)
	if err != nil || len(id) != len(a.CrossProject) {
		derived := secret.Derive("cross-project ID", 0)
		id = derived[:]
	}
	a.CrossProject = state.BoincHash(id)
	return a, opens
}

// addTeams converts the teams. Sheaf treats names that differ only in case or punctuation as the same, and then the team
// with the most credit keeps its name.
func (m *Move) addTeams(d *database) {
	taken := map[string]bool{"": true}
	for _, t := range slices.SortedFunc(slices.Values(d.teams), byCredit) {
		var key string
		name := m.fitName(t.name, t.id, func(name string) bool {
			key, _, _ = content.ParseTeam(name) // an invalid name has no key
			return !taken[key]
		})
		taken[key] = true
		m.teams = append(m.teams, state.ImportedTeam{Imported: d.imported(t.id, t.credit), Key: key, Name: name, Created: millis(t.created)})
	}
}

// fitName returns a name that fits, and is as close to the old one as possible. It falls back to the ID.
func (m *Move) fitName(old string, id uint32, fits func(string) bool) string {
	if strings.Contains(old, ";") { // browsers sent characters outside Latin-1 as entities
		old = html.UnescapeString(old)
	}
	old = strings.Join(strings.Fields(old), " ")
	name := gateway.UserName(old)
	for try := 0; name == "" || !fits(name); try++ {
		const room = 50 // bytes, beside the ID
		name = gateway.UserName(fmt.Sprintf("%s %d", gateway.UserName(strings.ToValidUTF8(old[:min(len(old), room)], "")), id))
		if try > 0 {
			name = fmt.Sprintf("No. %d-%d", id, try)
		}
	}
	if name != old {
		m.note(changedNames, 1)
	}
	return name
}

func (m *Move) addHosts(d *database, secrets map[uint32]gateway.Authenticator) {
	for _, h := range d.hosts {
		secret, ok := secrets[h.user]
		switch {
		case !ok || h.id == 0:
		case h.called < d.latest-hostsKeptFor*24*60*60:
			m.note(idleHosts, 1)
		default:
			m.hosts = append(m.hosts, state.ImportedHost{Imported: d.imported(h.id, h.credit), Key: secret.ImportedHostKey(h.id)})
		}
	}
}
