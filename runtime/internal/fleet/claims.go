package fleet

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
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
		_ = backoff.Policy{Min: wait, Max: wait}.Wait(ctx, 0) // the request fails too
	}
	b.mu.Lock()
	claims := b.open.claims
	b.open, b.sent = nil, time.Now()
	b.mu.Unlock()
	return peerhttp.AskAll[[]string](ctx, b.peers, CallTimeout, peerhttp.Request{Caller: peerhttp.AsNode, Method: http.MethodPost, Path: PeerPath + "claims", Body: encode(claims)})
}
