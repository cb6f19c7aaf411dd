package broker

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"strconv"
	"sync/atomic"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/persistence"
)

// unmetPeers keeps an old disk snapshot from outgrowing what gives it away. A peer recognizes one
// by a store that was opened with fewer transactions than it has heard of. A majority on snapshots
// can run without that peer, and be restarted with more; it would then overwrite the peer's logs.
// So each peer is told how the store was opened in the first run since they last met.
//
// Invariant: while a peer's unmetKey is on disk, it is told of no sequence above the one in there.
// The map does not change after loadUnmet.
type unmetPeers struct {
	env   *nodeEnv
	peers map[uint64]*unmetPeer
}

type unmetPeer struct {
	opened uint64
	limit  uint64      // in its key; later runs tell it as opened
	met    atomic.Bool // its key is deleted
}

// unmetKey holds that sequence, and then the value of heardKey. It counts only while heardKey still has
// that value: otherwise the node was met by a run that did not delete the key.
func unmetKey(node uint64) []byte {
	return persistence.NodeKey("unmet/" + strconv.FormatUint(node, 10))
}

// loadUnmet makes every other member of the metadata log unmet.
func loadUnmet(e *nodeEnv, restored persistence.Restored) (*unmetPeers, error) {
	u := &unmetPeers{e, map[uint64]*unmetPeer{}}
	store := e.Store
	var w persistence.Write
	has := storedMetadataLog(store, e.Node())
	for _, node := range slices.Concat(has.Voters, has.Learners) {
		heard, known, heardErr := store.Get(heardKey(node))
		value, _, err := store.Get(unmetKey(node))
		if err := errors.Join(heardErr, err); err != nil {
			return nil, err
		}
		if !known {
			continue
		}
		p := &unmetPeer{opened: store.OpenedAt(), limit: store.OpenedAt() + 1}     // one more shows that this run took place
		if len(value) > 8 && bytes.Equal(value[8:], heard) && !restored.Adopting { // a restore has marked the replicas itself
			p.opened = min(p.opened, binary.BigEndian.Uint64(value))
			p.limit = p.opened
		}
		u.peers[node] = p
		w.Sets = append(w.Sets, persistence.KV{Key: unmetKey(node), Value: append(binary.BigEndian.AppendUint64(nil, p.limit), heard...)})
	}
	if len(w.Sets) > 0 {
		u.submit(&w, func() {})
	}
	return u, nil
}

// told implements replica.Identity.Told.
func (u *unmetPeers) told(node uint64) (sequence, opened uint64) {
	sequence = u.env.Store.Sequence()
	switch p := u.peers[node]; {
	case p == nil:
		return sequence, u.env.Store.OpenedAt()
	case p.met.Load():
		return sequence, p.opened
	default:
		return min(sequence, p.limit), p.opened
	}
}

// remember implements replica.Identity.Remember.
func (u *unmetPeers) remember(node uint64, h replica.Heard) {
	u.meet(node)
	var v []byte
	for _, n := range []uint64{h.Store, h.Sequence, h.Session} {
		v = binary.BigEndian.AppendUint64(v, n)
	}
	u.env.Store.Submit(&persistence.Write{Sets: []persistence.KV{{Key: heardKey(node), Value: v}}, Done: func(err error) {
		if err != nil {
			u.env.Log.Debug("cannot record a peer's store sequence", "node", node, "err", err)
		}
	}})
}

// heard is what was heard of another node's store.
func (u *unmetPeers) heard(node uint64) (h replica.Heard) {
	v, _, err := u.env.Store.Get(heardKey(node))
	if err != nil {
		return h
	}
	return heardOf(v)
}

// meetAll is for a store that is known to be old: peers that return after it has caught up need not say so again.
func (u *unmetPeers) meetAll() {
	for node := range u.peers {
		u.meet(node)
	}
}

func (u *unmetPeers) meet(node uint64) {
	if p := u.peers[node]; p != nil && !p.met.Load() {
		u.submit(&persistence.Write{Deletes: [][]byte{unmetKey(node)}}, func() { p.met.Store(true) })
	}
}

// submit only logs a failure, since a node must start on a full disk.
func (u *unmetPeers) submit(w *persistence.Write, durable func()) {
	w.Strict = true
	w.Done = func(err error) {
		if err != nil {
			u.env.Log.Debug("cannot record which peers were met", "err", err)
			return
		}
		durable()
	}
	u.env.Store.Submit(w)
}
