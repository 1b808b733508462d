package httpapi

import (
	"net/http"
	"strings"

	"github.com/sheafgrid/sheaf/addons/commons/statement"
	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// queriedLender returns a lender's key, even if its plus signs were not escaped.
func queriedLender(r *http.Request) string {
	return strings.ReplaceAll(r.URL.Query().Get("lender"), " ", "+")
}

func (s *Server) lending(r *http.Request) (any, error) { return s.Views.Lending(s.reader(r)), nil }

func (s *Server) latestBorrowed(r *http.Request) (any, error) {
	var lender state.Lender
	wanted := queriedLender(r)
	s.Node.View(func(v *state.State) { lender, _ = v.Giving.Lender(wanted) })
	key, err := s.Log.Key()
	return protocol.LatestBorrowed{Key: key, Entry: lender.Entry}, err
}

func (s *Server) serveAccountStatement(w http.ResponseWriter, r *http.Request) error {
	key, err := task.ParseKey(r.PathValue("account"))
	if err != nil {
		return protocol.Refuse(protocol.CodeMalformed, "account: %v", err)
	}
	var giver views.Giver
	reader := s.reader(r)
	s.Node.View(func(v *state.State) { giver, err = views.AccountGiver(v, key, reader) })
	if err != nil {
		return err
	}
	return s.sendStatement(w, r, giver)
}

func (s *Server) serveLenderStatement(w http.ResponseWriter, r *http.Request) (err error) {
	var giver views.Giver
	key := queriedLender(r)
	s.Node.View(func(v *state.State) { giver, err = views.LenderGiver(v, key) })
	if err != nil {
		return err
	}
	return s.sendStatement(w, r, giver)
}

// sendStatement takes the checkpoint after the giver's figures, so that it covers every release that they count.
func (s *Server) sendStatement(w http.ResponseWriter, r *http.Request, giver views.Giver) error {
	period, err := statement.ParsePeriod(answer.Query(r, "from"), answer.Query(r, "to"))
	if err != nil {
		return protocol.Refuse(protocol.CodeMalformed, "%v", err)
	}
	key, err := s.Log.Key()
	if err != nil {
		return err
	}
	st, err := s.Views.Statement(giver, period, key)
	if err != nil {
		return err
	}
	checkpoint, err := s.Log.Checkpoint()
	if err != nil {
		return err
	}
	st.Checkpoint = string(checkpoint)
	signed, err := st.Sign(s.Log)
	if err == nil {
		answer.Send(w, http.StatusOK, answer.Text, "no-store", signed)
	}
	return err
}
