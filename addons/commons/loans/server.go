package loans

import (
	"net/http"
	"strings"

	"github.com/sheafgrid/sheaf/addons/commons/statement"
	"github.com/sheafgrid/sheaf/coordinator/addon"
	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Server lists a cluster's partners, reports what it has lent and borrowed, and issues signed statements of what
// machines have given to it.
type Server struct {
	addon.Core
	public pace.Cached[protocol.LendingView]
}

// Routes returns the server's handlers. The leader answers all of them.
func (s *Server) Routes() answer.Routes {
	fresh := s.Forward.Fresh
	return answer.Routes{
		"GET " + protocol.PathPartners:                       fresh(answer.JSON(s.partners)),
		"GET " + protocol.PathSignedPartners:                 fresh(s.serveSignedPartners),
		"GET " + protocol.PathLending:                        fresh(answer.JSON(s.lending)),
		"GET " + protocol.PathLatestBorrowed:                 fresh(answer.JSON(s.latestBorrowed)),
		"GET " + protocol.PathAccountStatement + "{account}": fresh(s.serveAccountStatement),
		"GET " + protocol.PathLenderStatement:                fresh(s.serveLenderStatement),
	}
}

// queriedLender returns a lender's key, even if its plus signs were not escaped.
func queriedLender(r *http.Request) string {
	return strings.ReplaceAll(r.URL.Query().Get("lender"), " ", "+")
}

func (s *Server) lending(r *http.Request) (any, error) { return s.Lending(s.Signer(r)), nil }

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
	var g giver
	reader := s.Signer(r)
	s.Node.View(func(v *state.State) { g, err = accountGiver(v, key, reader) })
	if err != nil {
		return err
	}
	return s.sendStatement(w, r, g)
}

func (s *Server) serveLenderStatement(w http.ResponseWriter, r *http.Request) (err error) {
	var g giver
	key := queriedLender(r)
	s.Node.View(func(v *state.State) { g, err = lenderGiver(v, key) })
	if err != nil {
		return err
	}
	return s.sendStatement(w, r, g)
}

// sendStatement takes the checkpoint after the giver's figures, so that it covers every release that they count.
func (s *Server) sendStatement(w http.ResponseWriter, r *http.Request, g giver) error {
	period, err := statement.ParsePeriod(answer.Query(r, "from"), answer.Query(r, "to"))
	if err != nil {
		return protocol.Refuse(protocol.CodeMalformed, "%v", err)
	}
	key, err := s.Log.Key()
	if err != nil {
		return err
	}
	st, err := s.draft(g, period, key)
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
