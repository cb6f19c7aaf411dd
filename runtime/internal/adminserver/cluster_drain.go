package adminserver

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

const (
	// userAgent tells a Client from those of earlier releases, which send Go's default.
	userAgent = "sluice"
	// withheldFor outlasts the default --wait of cluster remove.
	withheldFor = 11 * time.Minute
)

func fromEarlierClient(r *http.Request) bool {
	return strings.HasPrefix(r.UserAgent(), "Go-http-client/")
}

// clusterDrain removes no node with the only copy of events, unless they are abandoned.
//
// The --abandon of earlier releases begins with a plain removal, and gives up if that is refused.
// So their clients get no error: the removal is withheld, and the cluster's status tells them why.
func (s *Server) clusterDrain(w http.ResponseWriter, r *http.Request) {
	command(func(ctx context.Context, d admin.DrainNode) error {
		if d.Remove && !d.Abandon && !d.Off {
			switch held := findOnlyCopy(ctx, s.o.Peers, d.Node); {
			case held == nil:
			case fromEarlierClient(r):
				s.withheld.Store(&withheldRemoval{*held, time.Now().Add(withheldFor)})
				return nil
			default:
				return fmt.Errorf("%w: node %s has %s, or set abandon to leave them behind", admin.ErrBadConfig, d.Node, held.text)
			}
		}
		if earlier := s.withheld.Load(); earlier != nil && earlier.isOf(s.o.Peers, d.Node) {
			s.withheld.CompareAndSwap(earlier, nil)
		}
		return s.o.Cluster.Drain(ctx, d)
	})(w, r)
}

// onlyCopy is the dead letters and stranded events of a node, which are not replicated.
type onlyCopy struct {
	node   int32
	agents []admin.PinnedAgent
	text   string // of the first, with the remedy
}

// findOnlyCopy returns nil also for a node that does not answer: a dead one must be removable.
func findOnlyCopy(ctx context.Context, peers *peerhttp.Network, node string) *onlyCopy {
	member, err := peers.Find(node)
	if err != nil {
		return nil
	}
	request := peerhttp.Request{Caller: peerhttp.AsNode, Path: "/api/v1/status"}
	status := peerhttp.AskEach[admin.Status](ctx, peers, []peerhttp.Member{member}, askNodesMax, request)[0].Value
	var agents []admin.PinnedAgent
	var texts []string
	for _, q := range status.DeadLetterQueues {
		if q.Letters > 0 || q.Error != "" {
			agents = append(agents, admin.PinnedAgent{Agent: q.Name + ", as dead letters", Held: int64(q.Letters)})
			texts = append(texts, fmt.Sprintf("the only copy of the dead letters of %s; redrive or purge them", q.Name))
		}
	}
	for _, events := range status.Stranded {
		agents = append(agents, admin.PinnedAgent{Agent: "that was removed (" + events + ")"})
		texts = append(texts, fmt.Sprintf("the only copy of %s; deploy the agent on it again to deliver them", events))
	}
	if agents == nil {
		return nil
	}
	return &onlyCopy{member.ID, agents, texts[0]}
}

// withheldRemoval is the last removal that was neither begun nor refused. It only serves to explain that.
type withheldRemoval struct {
	onlyCopy
	until time.Time
}

func (w *withheldRemoval) isOf(peers *peerhttp.Network, node string) bool {
	member, err := peers.Find(node)
	return err == nil && member.ID == w.node
}

// explain uses the fields that earlier commands print: pinned agents after --abandon, and stuck partitions while they wait.
func (w *withheldRemoval) explain(c *admin.ClusterStatus, now time.Time) {
	at := slices.IndexFunc(c.Nodes, func(n admin.ClusterNode) bool { return n.Number == w.node })
	if at < 0 || now.After(w.until) {
		return
	}
	n := &c.Nodes[at]
	n.Pinned = append(n.Pinned, w.agents...)
	reason := fmt.Sprintf("the removal of %s has not begun: it has %s and remove it again, or use --abandon", n.Name, w.text)
	c.Stuck = append(c.Stuck, admin.StuckPartition{Topic: "node", Partition: w.node, Nodes: []int32{w.node}, Reason: reason})
}
