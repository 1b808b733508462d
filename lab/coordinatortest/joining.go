package coordinatortest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/peers"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
)

// allKnowVoter reports whether every node that runs has learned that another one
// has a vote. Raft turns away a candidate that it does not know as a voter: until
// then the loss of the leader could leave the others unable to choose one, until
// it is back.
func (c *Cluster) allKnowVoter(name task.NodeID) bool {
	for _, n := range c.Nodes {
		if n.Running() == nil {
			continue
		}
		voters, err := n.Running().Voters()
		if _, voter := voters[name]; !voter || err != nil {
			return false
		}
	}
	return true
}

// authority is the key of the cluster's authority, made by the first node.
func (c *Cluster) authority() []byte {
	c.TB.Helper()
	if len(c.Nodes) > 0 {
		return c.Nodes[0].identity.Authority
	}
	key, err := peers.NewKey()
	if err != nil {
		c.TB.Fatal(err)
	}
	der, err := peers.EncodeKey(key)
	if err != nil {
		c.TB.Fatal(err)
	}
	return der
}

// join asks for a node to be let in, with a token, as its first start does.
func (c *Cluster) join(n *Node) {
	c.TB.Helper()
	token, err := c.Leader().Invite(time.Hour)
	if err != nil {
		c.TB.Fatal(err)
	}
	q := map[string]any{
		"node": string(n.Name), "url": n.URL, "raft": n.identity.Raft, "key": n.key().String(), "token": token, "replaces": string(n.identity.Replaces), "version": state.Newest,
	}
	c.WaitFor(fmt.Sprintf("%s to be let in", n.Name), func() bool {
		status, text := c.AskToJoin(q)
		if status != http.StatusOK && status != http.StatusServiceUnavailable {
			c.TB.Fatalf("%s is not let in: %d %s", n.Name, status, text)
		}
		return status == http.StatusOK
	})
}

// AskToJoin asks the leader to let a node in, and returns what it answers.
func (c *Cluster) AskToJoin(q any) (status int, text string) {
	c.TB.Helper()
	body, err := json.Marshal(q)
	if err != nil {
		c.TB.Fatal(err)
	}
	lead := c.LeaderNode()
	res, err := c.PeerClient(nil).Post(peers.URL(lead.Name, "/internal/v1/join"), "application/json", bytes.NewReader(body))
	if err != nil { // it is down, or the network lost it
		return http.StatusServiceUnavailable, err.Error()
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		return http.StatusServiceUnavailable, err.Error()
	}
	return res.StatusCode, string(b)
}

// key is the fingerprint of a node's key, which no handshake asks for here.
func (n *Node) key() task.Digest { return task.Sum([]byte(n.Name)) }
