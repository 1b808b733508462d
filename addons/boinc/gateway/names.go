package gateway

import (
	"crypto/ed25519"
	"crypto/subtle"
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

// appJobName adds the version to the name of a job with a project's own program, and outputName the number of a file.
func appJobName(a *protocol.Attempt, version uint32) string {
	return jobName([]protocol.Attempt{*a}) + "." + strconv.FormatUint(uint64(version), nameBase)
}

func outputName(job string, k int) string { return job + "." + strconv.Itoa(k) }

// parseName splits a name that one of those two has made. In other names, the version is 0.
func parseName(name string) (job string, version uint32, output int) {
	job, rest, _ := strings.Cut(name, ".")
	text, number, _ := strings.Cut(rest, ".")
	id, _ := strconv.ParseUint(text, nameBase, 32) // else 0
	k, _ := strconv.ParseUint(number, 10, 8)
	return job, uint32(id), int(k)
}

// AttemptsOf are those that a job's name stands for; none if it is no such name.
func AttemptsOf(name string) (ids []task.AttemptID) {
	name, _, _ = parseName(name)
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

func (s *Server) isTicket(text string, account, host task.Key) bool {
	if known, ok := s.tickets.Get(host); ok && subtle.ConstantTimeCompare([]byte(text), []byte(known)) == 1 || weakHostKey(text) == host {
		return true
	}
	if !ed25519.Verify(account[:], ticketText(host), protocol.DecodeSignature(text)) {
		return false
	}
	s.tickets.Put(host, protocol.EncodeSignature(protocol.DecodeSignature(text)), 1)
	return true
}

func ticketText(host task.Key) []byte { return []byte("sheaf boinc upload 1\n" + host.String() + "\n") }

// mayReport reports whether the result of an attempt is still taken from a host.
func mayReport(st *state.State, host task.HostID, id task.AttemptID) bool {
	a, ok := st.Attempt(id)
	return ok && a.Host == host && (a.State == state.AttemptOpen || a.State == state.AttemptExpired)
}
