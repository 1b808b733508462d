package httpapi

import (
	"fmt"
	"net/http"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
)

func (s *Server) logKey(*http.Request) ([]byte, error) {
	key, err := s.Log.Key()
	return []byte(key + "\n"), err
}

// keyEntry returns the number of the log entry that publishes an epoch's key.
func (s *Server) keyEntry(r *http.Request) ([]byte, error) {
	epoch, err := answer.PathNumber(r, "epoch", 32)
	if err != nil {
		return nil, err
	}
	var entry uint64
	told := false
	s.Node.View(func(v *state.State) { entry, told = v.Epochs.Told(epoch) })
	if !told {
		return nil, protocol.Refuse(protocol.CodeNotFound, "the key of epoch %d is not published yet: some results whose spot checks it decided are not final or not sealed", epoch)
	}
	return fmt.Appendf(nil, "%d\n", entry), nil
}

// serveTile sends a tile. If it is not here yet, the leader may have it.
func (s *Server) serveTile(w http.ResponseWriter, r *http.Request) error {
	b, err := s.Log.Tile(r.Context(), r.PathValue("path"))
	if protocol.HasCode(err, protocol.CodeNotFound) && !s.Node.Serving() {
		if s.Forward.PassOn(w, r) {
			return nil
		}
		err = consensus.ErrNotLeader
	}
	if err == nil {
		answer.Send(w, http.StatusOK, answer.Binary, answer.Immutable, b)
	}
	return err
}
