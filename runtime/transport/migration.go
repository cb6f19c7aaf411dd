package transport

import (
	"crypto/hmac"
	"fmt"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/internal/kafka/brokerid"
)

// Previous is how the nodes reached each other before a rolling restart that gives them TLS
// or another key. NATS cannot mix both kinds of routes, so a node that has Previous runs a
// second server for those that have not been restarted yet. That one has no TLS.
type Previous struct {
	Listen, Advertise string
	Routes            []string
	Key               string
}

// migrating is the carrier of a node with two servers. Heartbeats go out by both, and all
// else by the new one to each peer that is heard there.
type migrating struct {
	*wired   // the new one
	previous carrier
	t        *Transport

	mu    sync.Mutex
	heard map[int32]sighting // on the new one
}

type sighting struct {
	incarnation uint64
	at          int64 // by Transport.now
}

func migrate(o Options, t *Transport, arrive arrival) (carrier, error) {
	m := &migrating{t: t, heard: map[int32]sighting{}}
	old := o
	old.Listen, old.Advertise, old.Routes, old.Key, old.TLS = o.Previous.Listen, o.Previous.Advertise, o.Previous.Routes, o.Previous.Key, nil
	old.Lines = DirectOff
	var err error
	m.previous, err = embed(old, t, func(lane Lane, data []byte) {
		if data, ok := rekey(data, old.Key, o.Key); ok {
			arrive(lane, data)
		} else {
			t.refuse(WrongKey, 0, "err", "a peer on --cluster-previous has another key than --cluster-previous-key")
		}
	})
	if err != nil {
		return nil, fmt.Errorf("--cluster-previous: %w", err)
	}
	current, err := embed(o, t, func(lane Lane, data []byte) {
		m.note(data)
		arrive(lane, data)
	})
	if err != nil {
		m.previous.close()
		return nil, err
	}
	m.wired = current.(*wired)
	t.log.Warn("nodes may still connect without TLS; remove --cluster-previous once every node has been restarted with it", "address", m.previous.addr())
	return m, nil
}

// rekey authenticates a heartbeat with another key, if it is authentic under from. Other
// frames pass unchanged.
func rekey(data []byte, from, to string) (_ []byte, ok bool) {
	r, payload, err := split(data)
	if err != nil || r.kind != hello {
		return data, true
	}
	g, err := readGreeting(payload)
	if err != nil {
		return data, true // the transport counts it as malformed
	}
	return r.append(slices.Concat(g.said, helloCode(to, r, g.said))), hmac.Equal(g.code, helloCode(from, r, g.said))
}

// note records who is heard on the new server.
func (m *migrating) note(data []byte) {
	r, _, err := split(data)
	if err != nil || r.kind != hello {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.heard[r.from].incarnation != r.incarnation {
		m.t.log.Info("peer is reachable on the new cluster port", "peer", brokerid.Of(r.from))
	}
	m.heard[r.from] = sighting{r.incarnation, m.t.now()}
}

func (m *migrating) migrated(node int32) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	last, ok := m.heard[node]
	return ok && m.t.now()-last.at < int64(silence)
}

func (m *migrating) publish(lane Lane, to int32, data []byte) error {
	if to != 0 && !m.migrated(to) {
		return m.previous.publish(lane, to, data)
	}
	err := m.wired.publish(lane, to, data)
	if to == 0 {
		old, _ := rekey(data, m.t.o.Key, m.t.o.Previous.Key) // it is this node's own
		if failed := m.previous.publish(lane, to, old); failed != nil {
			return failed
		}
	}
	return err
}

func (m *migrating) close() {
	m.previous.close()
	m.wired.close()
}
