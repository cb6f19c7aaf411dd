package fleet

import (
	"context"
	crand "crypto/rand"
	"net/http"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// claimEvery is the least time between two batches. A request to all nodes costs more CPU than a TLS handshake.
const claimEvery = 400 * time.Millisecond

// claim asks a node to end the sessions of a host, except the one with this id.
type claim struct {
	ID      string `json:"id"`
	Host    string `json:"host"`
	Address string `json:"address"`
}

// claimBatcher sends a node's claims to all nodes. maxLogins bounds a batch.
type claimBatcher struct {
	peers *peerhttp.Network

	mu   sync.Mutex
	open *claimBatch
	sent time.Time
}

type claimBatch struct {
	claims []claim
	// send is run by the first caller. Each node answers with a holder, or "", for each claim.
	send func() []peerhttp.Reply[[]string]
}

// ask returns the address of a live session that holds the host already, or "".
func (b *claimBatcher) ask(ctx context.Context, c claim) (holder string, err error) {
	b.mu.Lock()
	if b.open == nil {
		due := b.sent.Add(claimEvery)
		b.open = &claimBatch{send: sync.OnceValue(func() []peerhttp.Reply[[]string] { return b.sendOpen(ctx, due) })}
	}
	batch, i := b.open, len(b.open.claims)
	batch.claims = append(batch.claims, c)
	b.mu.Unlock()
	for _, reply := range batch.send() {
		if i < len(reply.Value) && reply.Value[i] != "" {
			return reply.Value[i], nil
		}
		if reply.Err != nil && reply.Node.Up {
			return "", reply.Err
		}
	}
	return "", nil
}

func (b *claimBatcher) sendOpen(ctx context.Context, due time.Time) []peerhttp.Reply[[]string] {
	if wait := time.Until(due); wait > 0 {
		backoff.Sleep(ctx, wait) // the request fails too
	}
	b.mu.Lock()
	claims := b.open.claims
	b.open, b.sent = nil, time.Now()
	b.mu.Unlock()
	return peerhttp.AskAll[[]string](ctx, b.peers, CallTimeout, peerhttp.Request{Caller: peerhttp.AsNode, Method: http.MethodPost, Path: PeerPath + "claims", Body: encode(claims)})
}

// claimNames makes sure that no other process runs as the host that s is, was or replaces.
// displaced is the last of those.
func (g *gateway) claimNames(ctx context.Context, s *session, known bool, token row[storedToken]) (displaced admin.FleetHost, err error) {
	if known {
		return displaced, g.claim(s, s.name)
	}
	image := g.image()
	if former := g.formerName(image, s.login); former.value != nil {
		if err := g.claim(s, former.name); err != nil {
			return displaced, err
		}
	}
	if !g.replaces(image, s.name, token) {
		return displaced, nil
	}
	displaced = g.lastKnown(ctx, image, g.hosts.get(image, s.name)) // first, as the claim discards its last report
	if err = g.claim(s, s.name); IsRefusal(err) {
		err = nameTaken(s.name)
	}
	return displaced, err
}

// claim makes s the only session of its host in the cluster. Two processes that claim at once
// find each other, and both try again later.
func (g *gateway) claim(s *session, host string) error {
	id := crand.Text()
	s.claim.Store(&id)
	holder, err := g.claims.ask(g.ctx, claim{id, host, s.address}) // one call must not time out a batch
	if holder != "" {
		return Refuse("host %s is already connected from %s with the same credentials, so one of the two has a cloned disk; "+
			"give the clone an empty data directory and its own name, but not the original, which may be this one and hold events", host, holder)
	}
	return err
}

func (g *gateway) resolveClaims(claims []claim) (holders []string) {
	return task.Map(claims, func(c claim) string { return g.endOtherSessions(c.Host, c.ID, c.Address) })
}

// endOtherSessions ends the other sessions of a host and waits for their appends. If one of them still
// answers, it stays, and its address is returned.
func (g *gateway) endOtherSessions(host, claim, address string) (holder string) {
	for _, s := range g.sessions.list(host) {
		if id := s.claim.Load(); id == nil || *id == claim {
			continue
		}
		if g.answers(s) {
			s.mu.Lock()
			s.cloneAddress, s.cloneSeen = address, time.Now()
			s.mu.Unlock()
			return s.address
		}
		g.drop(s)
		s.calls.Wait()
		g.sessions.remove(s)
	}
	return ""
}

func (g *gateway) answers(s *session) bool {
	if s.isClosed() || !g.port.isOpen(s.client) {
		return false
	}
	g.port.send(s.client, Frame{Op: OpPing})
	return task.WaitAtMost(s.pong, pingTimeout)
}
