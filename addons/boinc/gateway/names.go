package gateway

import (
	"crypto/ed25519"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// A job's name says which attempts it is made of, so no coordinator has to remember that. It is the project, the upper
// half of the first attempt's id, and the lower half of each, in base 36: examples_2n9c_5-6-k. Attempts that are given
// out together have upper halves that follow each other.

// maxBundle is how many attempts a job may have. Its name is part of a path, which Windows wants short.
const maxBundle = 16

const nameBase = 36

// follows reports whether one attempt can stand behind another in a name.
func follows(before, id task.AttemptID) bool { return id>>32 == before>>32+1 }

func jobName(attempts []protocol.Attempt) string {
	b := append([]byte(attempts[0].Version.Project), '_')
	b = append(strconv.AppendUint(b, uint64(attempts[0].ID>>32), nameBase), '_')
	for i := range attempts {
		b = append(strconv.AppendUint(b, uint64(uint32(attempts[i].ID)), nameBase), '-')
	}
	return string(b[:len(b)-1])
}

// AttemptsOf are those that a job's name stands for; none if it is no such name.
func AttemptsOf(name string) (ids []task.AttemptID) {
	_, name, _ = strings.Cut(name, "_")
	first, lows, _ := strings.Cut(name, "_")
	high, err := strconv.ParseUint(first, nameBase, 32)
	if err != nil {
		return nil
	}
	for text := range strings.SplitSeq(lows, "-") {
		low, err := strconv.ParseUint(text, nameBase, 32)
		if err != nil || len(ids) == maxBundle {
			return nil
		}
		ids = append(ids, task.AttemptID((high+uint64(len(ids)))<<32|low))
	}
	return ids
}

// resultSuffix makes the name of a job's result file.
const resultSuffix = "_result"

// ticket lets a host upload the results of its jobs. Nobody else is told it. It is signed by the host's account, or
// derived from the host's token, so it outlives a restore, which changes the cluster's secrets.
func (s *Server) ticket(c *contact) string {
	if c.weak {
		return c.token.ticket()
	}
	ticket, ok := s.tickets.Get(c.host.key)
	if !ok {
		ticket = protocol.EncodeSignature(ed25519.Sign(c.secret.AccountKey(), ticketText(c.host.key)))
		s.tickets.Put(c.host.key, ticket, 1)
	}
	return ticket
}

func isTicket(text string, account, host task.Key) bool {
	return weakHostKey(text) == host || ed25519.Verify(account[:], ticketText(host), protocol.DecodeSignature(text))
}

func ticketText(host task.Key) []byte { return []byte("sheaf boinc upload 1\n" + host.String() + "\n") }

// mayReport reports whether the result of an attempt is still taken from a host.
func mayReport(st *state.State, host task.HostID, id task.AttemptID) bool {
	a, ok := st.Attempt(id)
	return ok && a.Host == host && (a.State == state.AttemptOpen || a.State == state.AttemptExpired)
}
