package loans

import (
	"cmp"
	"time"

	"github.com/sheafgrid/sheaf/addons/commons/statement"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// giver is the subject of a statement. It stays valid outside the view.
type giver struct {
	party statement.Party
	gifts state.Gifts
	total protocol.Given // includes credit that is not itemised
}

// accountGiver finds an account. Unless the account is listed, only its owner and operators learn that it exists.
func accountGiver(v *state.State, key, reader task.Key) (g giver, _ error) {
	id, exists := v.AccountByKey(key)
	confided := !reader.IsZero() && (reader == key || v.Cluster().Role(reader) != protocol.RoleNone)
	switch {
	case !confided && (!exists || v.Account(id).Listed == ""):
		return g, protocol.Refuse(protocol.CodeNotAllowed, "account %s is not on the public list of volunteers, so only its owner or an operator can get its statement; specify the key file with --account", key)
	case !exists:
		return g, protocol.Refuse(protocol.CodeNotFound, "account %s is not known in this cluster; specify the key file that the machines use with --account", key)
	}
	a := v.Account(id)
	g.party = statement.Party{Kind: statement.Account, Name: cmp.Or(a.Listed, a.Site, a.Name), Key: key.String()}
	g.gifts, g.total = v.Giving.OfAccount(id)
	return g, nil
}

// lenderGiver finds a lender by the key of its log.
func lenderGiver(v *state.State, key string) (giver, error) {
	l, exists := v.Giving.Lender(key)
	if !exists {
		return giver{}, protocol.Refuse(protocol.CodeNotFound, "no machine lent by %.100q has earned credit in this cluster. Results count once they are final; the /partners page lists the lenders and their keys", key)
	}
	name, _ := lenderName(v, &l)
	return giver{statement.Party{Kind: statement.Cluster, Name: name, Key: key}, l.Gifts, l.Total}, nil
}

// draft returns a statement that lacks only its checkpoint and signature.
func (s *Server) draft(g giver, period statement.Period, logKey string) (*statement.Statement, error) {
	itemised := g.gifts.Total()
	st := &statement.Statement{
		Giver: g.party, Period: period, Issued: time.Unix(int64(s.Node.Now())/1000, 0).UTC(), Rows: []statement.Row{},
		NotItemised: statement.Estimate(protocol.Given{Results: g.total.Results - itemised.Results, Credit: g.total.Credit - itemised.Credit}),
	}
	var projects []task.ProjectID // of the rows
	for _, gift := range g.gifts.All() {
		if month := gift.Month.String(); period.Contains(month) {
			st.Rows = append(st.Rows, statement.Row{Month: month, Amount: statement.Estimate(gift.Given)})
			projects = append(projects, gift.Project)
		}
	}
	if len(st.Rows) > statement.MaxRows {
		return nil, protocol.Refuse(protocol.CodeTooLarge, "the statement would have %d rows, but the limit is %d; choose a shorter period with --from and --to", len(st.Rows), statement.MaxRows)
	}
	s.Node.View(func(v *state.State) {
		own := partnerList(v, logKey).Cluster
		st.Cluster = statement.Party{Kind: statement.Cluster, Name: own.Label(), Key: logKey}
		for i, id := range projects {
			st.Rows[i].Project = v.Project(id).Name
		}
	})
	st.Summarise()
	return st, nil
}
