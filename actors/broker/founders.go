package broker

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/persistence"
)

// The log of the metadata is taken up from what nodes it began with. Those nodes
// are told by their settings; one that joins asks the cluster, once: from then on
// its own disk says so. It may decide about the metadata itself by then, and after
// a stop of the whole cluster the others may be waiting for its vote.

// founders are the nodes that the metadata began with, as far as this node was
// told: by its settings, or when it joined.
func (b *Broker) founders() []int32 {
	if f := b.registrar.founders.Load(); f != nil {
		return *f
	}
	return []int32{b.env.Settings.Node}
}

// foundersOf finds out what nodes the metadata began with. A node that joins a
// cluster asks whoever can be reached, until ctx ends.
func (b *Broker) foundersOf(ctx context.Context) ([]int32, error) {
	founders := b.env.Founders
	var err error
	switch {
	case b.copyWaits && b.anew(): // a repair has lost the metadata of a cluster that exists
		founders, err = b.join(ctx)
	case b.env.Others && slices.Equal(founders, []int32{b.env.Settings.Node}) && b.anew():
		founders, err = b.foundOnce(ctx, founders)
	case len(founders) > 0:
	case b.env.Exchange == nil:
		founders = []int32{b.env.Settings.Node}
	default:
		if founders, err = b.remembered(); err == nil && len(founders) == 0 {
			founders, err = b.join(ctx)
		}
	}
	if err != nil {
		return nil, err
	}
	b.registrar.founders.Store(&founders)
	return founders, nil
}

// anew says whether this node's disk knows nothing of the metadata.
func (b *Broker) anew() bool { return !b.logs()[partition.LogName(metadataTopicID, 0)] }

// foundWait is for how long the only founder looks for the cluster that it may have
// begun already.
const foundWait = 2 * time.Second

// foundOnce has the only founder begin the cluster, unless it did with another
// directory: those that have joined since are the cluster then.
func (b *Broker) foundOnce(ctx context.Context, founders []int32) ([]int32, error) {
	look, cancel := context.WithTimeout(ctx, foundWait)
	defer cancel()
	joined, err := controller.AskToJoin(look, b.under.system, controllerPath, b.leaders.peers, b.registrar.broker(b))
	switch {
	case err == nil:
		b.env.Log.Warn("this node bootstrapped the cluster with another data directory; joining the existing cluster", "founders", joined.Founders)
		return b.joined(joined)
	case look.Err() == nil, errors.Is(err, controller.ErrNotController): // it has begun, but does not take this node in yet
		b.env.Log.Warn("this node bootstrapped the cluster with another data directory, and is waiting to rejoin. If the other nodes cannot elect a controller, start it with that directory, or see sluice cluster recover", "err", err)
		return b.join(ctx)
	}
	return founders, ctx.Err()
}

// joinMax is how long a node asks to be taken in before it says that it is not, and
// joinPause how long it waits then before it asks again.
const (
	joinMax   = 10 * time.Second
	joinPause = 2 * time.Second
)

// controllerPath is where the controller of every node is.
const controllerPath = "broker/controller"

// join asks whoever can be reached, again and again: who refuses may not have
// noticed yet that an earlier run of this node is over.
func (b *Broker) join(ctx context.Context) ([]int32, error) {
	for {
		asked, cancel := context.WithTimeout(ctx, joinMax)
		joined, err := controller.AskToJoin(asked, b.under.system, controllerPath, b.leaders.peers, b.registrar.broker(b))
		cancel()
		if b.env.Unled != nil {
			b.env.Unled(errors.Is(err, controller.ErrNotController))
		}
		if err == nil {
			return b.joined(joined)
		}
		if ctx.Err() == nil {
			b.env.Log.Warn("cannot join the cluster; retrying", "err", err, "retry_in", joinPause)
		}
		select {
		case <-time.After(joinPause):
		case <-ctx.Done():
			return nil, err
		}
	}
}

// joined takes note of what the cluster says to a node that has joined.
func (b *Broker) joined(j controller.Joined) (founders []int32, err error) {
	b.registrar.stale.Store(j.Stale)
	return j.Founders, b.keepFounders(j.Founders)
}

// knockAfter is how long nobody may be known to lead the metadata before a node
// asks others to be taken in.
const knockAfter = 3 * time.Second

// register tells whoever leads the metadata of this node. One that was removed
// while it was away hears of no leader: it joins once more.
//
// The controller says only once that a store is stale, so a restart of the actor must not
// abandon the request.
func (b *Broker) register(in *incarnation) (stale bool, err error) {
	ctx, cancel := context.WithCancel(in.Life)
	defer cancel()
	in.Start(func() {
		select {
		case <-time.After(knockAfter):
		case <-ctx.Done():
			return
		}
		if node, _ := b.metadata.Load().Leader(); node != 0 || b.env.Exchange == nil {
			return
		}
		if _, err := controller.AskToJoin(ctx, b.under.system, controllerPath, b.companions, b.registrar.broker(b)); err != nil && ctx.Err() == nil {
			b.env.Log.Warn("cannot join the cluster; retrying", "err", err)
		}
	})
	return b.Controller().RegisterBroker(ctx, b.registrar.broker(b))
}

// companions are the other nodes of this node's cluster that can be reached. Before
// it has been in one those are the founders.
func (b *Broker) companions() []int32 {
	peers := b.leaders.peers()
	if known, err := b.remembered(); err == nil && len(known) > 0 {
		return peers
	}
	return slices.DeleteFunc(peers, func(n int32) bool { return !slices.Contains(b.founders(), n) })
}

var foundersKey = persistence.NodeKey("founders")

// remembered are the founders as this node's disk knows them; none before the
// cluster has known the node.
func (b *Broker) remembered() (founders []int32, err error) {
	v, _, err := b.env.Store.Get(foundersKey)
	if err == nil && len(v)%4 != 0 {
		err = errShort
	}
	if err != nil {
		return nil, fmt.Errorf("read the bootstrap voters: %w", err)
	}
	for ; len(v) > 0; v = v[4:] {
		founders = append(founders, int32(binary.BigEndian.Uint32(v)))
	}
	return founders, nil
}

// remember keeps the founders for a start without settings that name them.
func (b *Broker) remember(founders []int32) {
	if b.env.Exchange == nil || len(founders) == 0 {
		return
	}
	known, err := b.remembered()
	if err == nil && !slices.Equal(known, founders) {
		err = b.keepFounders(founders)
	}
	if err != nil {
		b.env.Log.Warn("cannot store the bootstrap voters; the next start asks the cluster for them", "err", err)
	}
}

func (b *Broker) keepFounders(founders []int32) error {
	var v []byte
	for _, n := range founders {
		v = binary.BigEndian.AppendUint32(v, uint32(n))
	}
	if err := b.env.Store.Do(&persistence.Write{Sets: []persistence.KV{{Key: foundersKey, Value: v}}}); err != nil {
		return fmt.Errorf("store the bootstrap voters: %w", err)
	}
	return nil
}

// ClusterOf is the id of the cluster whose metadata are in store; "" where there are none.
// What one of several founders has there does not count before the cluster has known
// the node: the others may have begun without it.
func ClusterOf(store *persistence.Store) (string, error) {
	logs := store.RaftLogs()
	i := slices.IndexFunc(logs, func(l *persistence.Log) bool { return l.Name() == partition.LogName(metadataTopicID, 0) })
	if i < 0 {
		return "", nil
	}
	log := logs[i]
	voters, _, _, err := replica.Needs(log, nil)
	if err != nil {
		return "", err
	}
	if _, known, err := store.Get(foundersKey); err != nil || !known && len(voters) != 1 {
		return "", err
	}
	for at := log.Start(); ; {
		e, there, err := log.Find(at)
		if err != nil || !there {
			return "", err
		}
		b, err := log.Read(e, nil)
		if err != nil {
			return "", err
		}
		if id, err := controller.ClusterIn(b); err != nil || id != "" { // the first batch says it
			return id, err
		}
		at = e.Last + 1
	}
}
