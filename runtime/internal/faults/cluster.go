package faults

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
	"github.com/sluicehq/sluice/runtime/internal/tunnel"
	"github.com/sluicehq/sluice/runtime/transport"
)

// ErrUnknownFault is an id that no active fault has.
var ErrUnknownFault = errors.New("no such fault")

// Cluster injects, lists and heals the faults of all nodes from any one of them.
type Cluster struct {
	// Local is this node.
	Local *Node
	// Peers reaches the Node of the others.
	Peers *peerhttp.Network

	// corrupting keeps two faults from each counting on the copy that the other destroys.
	corrupting sync.Mutex
}

// Inject starts f on all the nodes that it concerns, or on none.
func (c *Cluster) Inject(ctx context.Context, as httpauth.Caller, f chaos.Fault) (chaos.Active, error) {
	if !c.Local.allowed {
		return chaos.Active{}, c.Local.notAllowed()
	}
	if f.Kind == chaos.CorruptRecord {
		c.corrupting.Lock()
		defer c.corrupting.Unlock()
		var err error
		if f, err = c.aim(ctx, as, f); err != nil {
			return chaos.Active{}, err
		}
	}
	f, targets, err := plan(f, c.Peers)
	if err != nil {
		return chaos.Active{}, err
	}
	a := chaos.Active{
		ID: strings.ToLower(rand.Text()[:8]), Fault: f, Summary: f.String(), Started: time.Now(),
		SecondsLeft: time.Duration(f.For).Seconds(), WakeSockets: map[string]string{},
	}
	var ready []peerhttp.Member
	for _, r := range (method[chaos.Fault, Readiness]{CheckPath, c.Local.Check}).call(ctx, c.Peers, as, targets, f) {
		switch {
		case r.Err == nil:
			ready = append(ready, r.Node)
			a.WakeSockets[r.Node.Name] = r.Value.WakeSocket
		case !skips(f, r.Err):
			return chaos.Active{}, r.Err
		}
	}
	if len(ready) == 0 {
		return chaos.Active{}, fmt.Errorf("every node of %s is %w; see sluice cluster status", a.Summary, peerhttp.ErrUnreachable)
	}
	a = onNodes(a, namesOf(ready)...)
	if f.Kind.StopsNode() {
		return a, c.stop(ctx, as, a)
	}
	return c.start(ctx, as, a, ready)
}

// skips reports whether a fault goes ahead without a node that answered with err. It does
// only if the user did not single that node out.
func skips(f chaos.Fault, err error) bool {
	status := HTTPStatus(err)
	return len(f.Nodes) == 0 && (status == http.StatusBadGateway || f.Kind.TargetsActor() && (status == http.StatusNotFound || status == http.StatusForbidden))
}

func (c *Cluster) start(ctx context.Context, as httpauth.Caller, a chaos.Active, nodes []peerhttp.Member) (chaos.Active, error) {
	var started []string
	var skipped error
	replies := c.inject(ctx, as, nodes, a)
	for _, r := range replies {
		switch {
		case r.Err == nil:
			started = append(started, r.Node.Name)
		case HTTPStatus(r.Err) == http.StatusNotFound && skips(a.Fault, r.Err):
			skipped = r.Err
		case a.Fault.Kind.Instant():
			return chaos.Active{}, notUndone(r.Err, replies)
		default:
			c.heal(ctx, as, nodes, Healing{ID: a.ID})
			return chaos.Active{}, r.Err
		}
	}
	if len(started) == 0 {
		return chaos.Active{}, fmt.Errorf("%w on %s; sluice actor tree lists a node's actors", skipped, strings.Join(a.Nodes, ", "))
	}
	return onNodes(a, started...), nil
}

// notUndone adds to the error of an instant fault the nodes on which it has happened.
func notUndone(err error, replies []peerhttp.Reply[struct{}]) error {
	for _, r := range replies {
		if r.Err == nil {
			err = fmt.Errorf("%w; on %s it was injected, and cannot be undone", err, r.Node.Name)
		}
	}
	return err
}

// stop tells every node of a kill-node or pause-node. This one is last, as it may be stopped itself.
func (c *Cluster) stop(ctx context.Context, as httpauth.Caller, a chaos.Active) error {
	others := slices.DeleteFunc(c.Peers.Members(), func(m peerhttp.Member) bool { return m.Self })
	for _, r := range c.inject(ctx, as, others, a) {
		// A node that has just passed its check and falls silent has stopped before its answer left.
		if r.Err != nil && !errors.Is(r.Err, peerhttp.ErrUnreachable) && slices.Contains(a.Nodes, r.Node.Name) {
			c.heal(ctx, as, others, Healing{ID: a.ID, Back: []string{r.Node.Name}})
			return r.Err
		}
	}
	_, err := c.Local.Inject(a)
	return err
}

func (c *Cluster) inject(ctx context.Context, as httpauth.Caller, nodes []peerhttp.Member, a chaos.Active) []peerhttp.Reply[struct{}] {
	return method[chaos.Active, struct{}]{InjectPath, c.Local.Inject}.call(ctx, c.Peers, as, nodes, a)
}

func (c *Cluster) heal(ctx context.Context, as httpauth.Caller, nodes []peerhttp.Member, h Healing) summary {
	return summarize(method[Healing, Report]{HealPath, c.Local.Heal}.call(ctx, c.Peers, as, nodes, h))
}

// Status lists the faults of all nodes.
func (c *Cluster) Status(ctx context.Context, as httpauth.Caller) chaos.Status {
	s := summarize(method[struct{}, Report]{ListPath, c.Local.List}.call(ctx, c.Peers, as, c.Peers.Members(), struct{}{}))
	return chaos.Status{Faults: merge(slices.Concat(s.own, s.stopped)), Unreachable: s.silent}
}

// Heal ends the fault with this id, or all if id is "". It reaches a killed or paused node
// only on this machine.
func (c *Cluster) Heal(ctx context.Context, as httpauth.Caller, id string) (chaos.HealResult, error) {
	if !c.Local.allowed {
		return chaos.HealResult{}, c.Local.notAllowed()
	}
	s := c.heal(ctx, as, c.Peers.Members(), Healing{ID: id})
	healed := s.own
	var remaining []chaos.Active
	for _, a := range merge(s.stopped) {
		if id != "" && a.ID != id {
			continue
		}
		woken := chaos.Wake(ctx, a)
		for _, name := range a.Nodes {
			if slices.Contains(woken, name) {
				healed = append(healed, onNodes(a, name))
			} else {
				remaining = append(remaining, onNodes(a, name))
			}
		}
	}
	healed = append(healed, c.announceResumed(ctx, as, id, healed)...)
	silent := slices.DeleteFunc(s.silent, func(name string) bool {
		return slices.ContainsFunc(slices.Concat(healed, remaining), func(a chaos.Active) bool { return a.Nodes[0] == name })
	})
	if id != "" && len(healed)+len(remaining)+len(silent) == 0 {
		return chaos.HealResult{}, fmt.Errorf("%w: %.64q; it may have ended, see sluice chaos status", ErrUnknownFault, id)
	}
	return chaos.HealResult{Healed: merge(healed), Remaining: merge(remaining), Unreachable: silent}, nil
}

// announceResumed tells the others of the nodes that run again, and heals the further faults of
// those that were paused. It returns these faults.
func (c *Cluster) announceResumed(ctx context.Context, as httpauth.Caller, id string, healed []chaos.Active) []chaos.Active {
	h, members := Healing{ID: id}, c.Peers.Members()
	for i, m := range members {
		for _, a := range healed {
			if a.Fault.Kind.StopsNode() && a.Nodes[0] == m.Name {
				h.Back = append(h.Back, m.Name)
				members[i].Up = a.Fault.Kind == chaos.PauseNode || m.Self
			}
		}
	}
	if len(h.Back) == 0 {
		return nil
	}
	return c.heal(ctx, as, members, h).own
}

// summary sums up the reports of all nodes.
type summary struct {
	own     []chaos.Active
	stopped []chaos.Active // of silent nodes; one that answers knows better
	silent  []string
}

func summarize(replies []peerhttp.Reply[Report]) (s summary) {
	answered := map[string]bool{}
	for _, r := range replies {
		if answered[r.Node.Name] = r.Err == nil; r.Err != nil {
			s.silent = append(s.silent, r.Node.Name)
		}
		s.own = append(s.own, r.Value.Own...)
		s.stopped = append(s.stopped, r.Value.Others...)
	}
	s.stopped = slices.DeleteFunc(s.stopped, func(a chaos.Active) bool { return answered[a.Nodes[0]] })
	return s
}

// merge joins the parts of each fault, and orders the faults by their start.
func merge(parts []chaos.Active) []chaos.Active {
	faults := []chaos.Active{}
	for _, part := range parts {
		at := slices.IndexFunc(faults, func(a chaos.Active) bool { return a.ID == part.ID })
		if at < 0 {
			faults = append(faults, onNodes(part, part.Nodes...))
			continue
		}
		a := &faults[at]
		a.Nodes = slices.Compact(slices.Sorted(slices.Values(slices.Concat(a.Nodes, part.Nodes))))
		a.SecondsLeft = max(a.SecondsLeft, part.SecondsLeft)
		maps.Copy(a.WakeSockets, part.WakeSockets)
	}
	slices.SortFunc(faults, func(a, b chaos.Active) int { return cmp.Or(a.Started.Compare(b.Started), cmp.Compare(a.ID, b.ID)) })
	return faults
}

// The paths on which a node serves the methods of its Node to the others, by POST.
const (
	ListPath   = "/peer/chaos/list"
	CheckPath  = "/peer/chaos/check"
	CopyPath   = "/peer/chaos/copy"
	InjectPath = "/peer/chaos/inject"
	HealPath   = "/peer/chaos/heal"
)

// callTimeout bounds the wait for another node.
const callTimeout = 2 * time.Second

var statuses = map[error]int{
	ErrInvalid: http.StatusBadRequest, ErrNotAllowed: http.StatusForbidden, ErrNoTarget: http.StatusNotFound, ErrUnknownFault: http.StatusNotFound,
	ErrConflict: http.StatusConflict, peerhttp.ErrUnreachable: http.StatusBadGateway,
}

// HTTPStatus returns the status for an error of this package, also one that another node answered with.
func HTTPStatus(err error) int {
	if remote, ok := errors.AsType[*peerhttp.StatusError](err); ok {
		return remote.Status
	}
	for known, status := range statuses {
		if errors.Is(err, known) {
			return status
		}
	}
	return http.StatusInternalServerError
}

// method is a method of Node, and the path that leads to it on other nodes.
type method[Request, Response any] struct {
	path  string
	local func(Request) (Response, error)
}

// call runs m on the nodes in parallel, and returns their replies in the same order.
func (m method[Request, Response]) call(ctx context.Context, peers *peerhttp.Network, as httpauth.Caller, nodes []peerhttp.Member, request Request) []peerhttp.Reply[Response] {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	body, _ := json.Marshal(request) // plain data
	return task.Map(nodes, func(node peerhttp.Member) peerhttp.Reply[Response] {
		r := peerhttp.Reply[Response]{Node: node}
		if node.Self {
			r.Value, r.Err = m.local(request)
		} else {
			r.Value, r.Err = peerhttp.Ask[Response](ctx, peers, node, peerhttp.Request{Caller: as, Method: http.MethodPost, Path: m.path, Body: body})
		}
		return r
	})
}

// OutOfBandPeers returns a network for the requests of a Cluster that passes injected network
// faults. registered lists the nodes in the cluster's metadata, including this one.
func OutOfBandPeers(self int32, channel *transport.OutOfBand, registered func() []peerhttp.Member) *peerhttp.Network {
	var peers *peerhttp.Network
	streams := tunnel.New(tunnel.Options{
		Node:   self,
		Accept: func(int32, []byte) net.Conn { return peers.Accept() },
		Note:   func(int32, []byte) {},
		Send: func(to int32, s tunnel.Segment) {
			payload, _ := s.AppendBinary(nil) // it cannot fail
			channel.Send(to, payload)
		},
	})
	peers = peerhttp.New(peerhttp.Options{
		Members: func() []peerhttp.Member { return withHeard(registered(), channel.Peers()) },
		Join: func(conn net.Conn, to int32) {
			streams.Join(conn, to, func() []byte { return []byte(peerhttp.Preamble) })
		},
	})
	channel.Receive(func(payload []byte) {
		var s tunnel.Segment
		if s.UnmarshalBinary(payload) == nil {
			streams.Receive(s)
		}
	})
	return peers
}

// withHeard counts as up only whoever is heard, so that no request waits for a node that this channel
// does not reach.
// It adds those that the metadata lacks: a node that restarts behind a partition has none.
func withHeard(members []peerhttp.Member, heard []transport.Peer) []peerhttp.Member {
	for i := range members {
		members[i].Up = members[i].Self
	}
	for _, p := range heard {
		if at := slices.IndexFunc(members, func(m peerhttp.Member) bool { return m.ID == p.Node }); at >= 0 {
			members[at].Up = p.Up
		} else if p.Up {
			members = append(members, peerhttp.Member{ID: p.Node, Name: cmp.Or(p.Name, strconv.Itoa(int(p.Node))), Up: true})
		}
	}
	slices.SortFunc(members, func(a, b peerhttp.Member) int { return cmp.Compare(a.ID, b.ID) })
	return members
}
