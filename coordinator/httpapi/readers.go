package httpapi

import (
	"net/http"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Signer returns the key that has signed a GET request, or zero if the signature is missing, invalid or too old.
func (s *Server) Signer(r *http.Request) task.Key {
	key, err := task.ParseKey(r.Header.Get(protocol.HeaderKey))
	if err != nil {
		return task.Key{}
	}
	at := protocol.ParseMillis(r.Header.Get(protocol.HeaderTime))
	now := s.Node.Now()
	fresh := at >= now-protocol.ReadWindow && at <= now+protocol.ReadWindow
	if !fresh || !protocol.VerifyRead(key, s.Views.Cluster, r.URL.Path, at, protocol.DecodeSignature(r.Header.Get(protocol.HeaderSignature))) {
		return task.Key{}
	}
	return key
}

func (s *Server) role(key task.Key) (role protocol.Role) {
	s.Node.View(func(v *state.State) { role = v.Cluster().Role(key) })
	return role
}

// ofOperator restricts a reading, which the leader answers, to operators with the given role.
func (s *Server) ofOperator(needed protocol.Role, read answer.Reading) answer.Reading {
	return func(r *http.Request) (any, error) {
		switch role := s.role(s.Signer(r)); {
		case role == protocol.RoleNone:
			return nil, protocol.Refuse(protocol.CodeNotAllowed,
				"only the cluster's operator may read this; specify an operator key with --account. The initial key is operator.key in the data directory of the node that created the cluster")
		case role < needed:
			return nil, role.Lacks(needed, "read this")
		}
		return read(r)
	}
}

// OperatorOnly rejects a request unless an operator with the given role has signed it. It works on followers too.
func (s *Server) OperatorOnly(r *http.Request, needed protocol.Role) error {
	key := s.Signer(r)
	switch role := s.role(key); {
	case role >= needed:
		return nil
	case !s.Node.Serving():
		// The leader knows the cluster's time, and its operators, for sure.
		return answer.Later(300, "this coordinator does not know the operator key or the cluster time yet; try another coordinator")
	case key.IsZero():
		return protocol.Refuse(protocol.CodeBadSignature, "this is restricted to the cluster's operator; sign the request with an operator key (--account operator.key) and the current cluster time")
	case role == protocol.RoleNone:
		return protocol.Refuse(protocol.CodeNotAllowed, "account %s is not an operator of this cluster; run 'sheaf operator keys' to list operators. The initial key is operator.key in the data directory of the node that created the cluster", key)
	default:
		return role.Lacks(needed, "read this")
	}
}
