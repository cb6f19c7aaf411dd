package broker

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// The log of the metadata is taken up from what nodes it began with. Those nodes
// are told by their settings; one that joins asks the cluster, once: from then on
// its own disk says so. It may decide about the metadata itself by then, and after
// a stop of the whole cluster the others may be waiting for its vote.

// foundersOf finds out what nodes the metadata began with. A node that joins a
// cluster asks whoever can be reached, until ctx ends.
func (r *Registrar) foundersOf(ctx context.Context) ([]int32, error) {
	founders := r.env.Founders
	var err error
	switch {
	case r.copyWaits && r.env.anew(): // a repair has lost the metadata of a cluster that exists
		founders, err = r.join(ctx)
	case r.env.Others && slices.Equal(founders, []int32{r.env.Settings.Node}) && r.env.anew():
		founders, err = r.foundOnce(ctx, founders)
	case len(founders) > 0:
	case r.env.Exchange == nil:
		founders = []int32{r.env.Settings.Node}
	default:
		if founders, err = r.remembered(); err == nil && len(founders) == 0 {
			founders, err = r.join(ctx)
		}
	}
	if err != nil {
		return nil, err
	}
	r.founders.Store(&founders)
	return founders, nil
}

// anew says whether this node's disk knows nothing of the metadata.
func (e *nodeEnv) anew() bool { return !e.logs()[metadataLogName] }

// couldFoundAgain reports whether the cluster exists, while a majority of its founders may be empty.
func (e *nodeEnv) couldFoundAgain(founders []int32) bool {
	if e.Founded == nil {
		return false
	}
	members := e.Founded()
	empty := slices.DeleteFunc(slices.Clone(founders), func(node int32) bool { return slices.Contains(members, node) })
	return len(members) > 0 && 2*len(empty) > len(founders)
}

// foundWait is for how long the only founder looks for the cluster that it may have
// begun already.
const foundWait = 2 * time.Second

// foundOnce has the only founder begin the cluster, unless it did with another
// directory: those that have joined since are the cluster then.
func (r *Registrar) foundOnce(ctx context.Context, founders []int32) ([]int32, error) {
	look, cancel := context.WithTimeout(ctx, foundWait)
	defer cancel()
	joined, err := controller.AskToJoin(look, r.env.under.system, controllerPath, r.leaders.peers, r.broker())
	switch {
	case err == nil:
		r.env.Log.Warn("this node bootstrapped the cluster with another data directory; joining the existing cluster", "founders", joined.Founders)
		return r.joined(joined)
	case look.Err() == nil, errors.Is(err, controller.ErrNotController), r.env.couldFoundAgain(founders): // it has begun, but does not take this node in yet
		r.env.Log.Warn("this node bootstrapped the cluster with another data directory, and is waiting to rejoin. If the other nodes cannot elect a controller, start it with that directory, or see sluice cluster recover", "err", err)
		return r.join(ctx)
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
func (r *Registrar) join(ctx context.Context) ([]int32, error) {
	for {
		asked, cancel := context.WithTimeout(ctx, joinMax)
		joined, err := controller.AskToJoin(asked, r.env.under.system, controllerPath, r.leaders.peers, r.broker())
		cancel()
		r.noteRefusal(err)
		if r.env.Unled != nil {
			r.env.Unled(errors.Is(err, controller.ErrNotController))
		}
		if err == nil {
			return r.joined(joined)
		}
		if errors.Is(err, kerr.UnsupportedVersion) {
			return nil, err
		}
		if ctx.Err() == nil {
			r.env.Log.Warn("cannot join the cluster; retrying", "err", err, "retry_in", joinPause)
		}
		if !backoff.Sleep(ctx, joinPause) {
			return nil, err
		}
	}
}

// joined takes note of what the cluster says to a node that has joined.
func (r *Registrar) joined(j controller.Joined) (founders []int32, err error) {
	r.stale.Store(j.Stale)
	return j.Founders, r.keepFounders(j.Founders)
}

// knockAfter is how long nobody may be known to lead the metadata before a node
// asks others to be taken in.
const knockAfter = 3 * time.Second

// register tells whoever leads the metadata of this node. One that was removed
// while it was away hears of no leader: it joins once more.
//
// The controller says only once that a store is stale, so a restart of the actor must not
// abandon the request.
func (r *Registrar) register(in *supervise.Run) (stale bool, err error) {
	ctx, cancel := context.WithCancel(in.Lifetime)
	defer cancel()
	in.Start(func() {
		if !backoff.Sleep(ctx, knockAfter) {
			return
		}
		if node, _ := r.catalog.metadata.Load().Leader(); node != 0 || r.env.Exchange == nil {
			return
		}
		if _, err := controller.AskToJoin(ctx, r.env.under.system, controllerPath, r.companions, r.broker()); err != nil && ctx.Err() == nil {
			r.env.Log.Warn("cannot join the cluster; retrying", "err", err)
		}
	})
	return r.catalog.Controller().RegisterBroker(ctx, r.broker())
}

// companions are the other nodes of this node's cluster that can be reached. Before
// it has been in one those are the founders.
func (r *Registrar) companions() []int32 {
	peers := r.leaders.peers()
	if known, err := r.remembered(); err == nil && len(known) > 0 {
		return peers
	}
	return slices.DeleteFunc(peers, func(n int32) bool { return !slices.Contains(*r.founders.Load(), n) })
}

var foundersKey = persistence.NodeKey("founders")

// remembered are the founders as this node's disk knows them; none before the
// cluster has known the node.
func (r *Registrar) remembered() (founders []int32, err error) {
	v, _, err := r.env.Store.Get(foundersKey)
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
func (r *Registrar) remember(founders []int32) {
	if r.env.Exchange == nil || len(founders) == 0 {
		return
	}
	known, err := r.remembered()
	if err == nil && !slices.Equal(known, founders) {
		err = r.keepFounders(founders)
	}
	if err != nil {
		r.env.Log.Warn("cannot store the bootstrap voters; the next start asks the cluster for them", "err", err)
	}
}

// keepFounders writes clusterVersionKey too, so that unstoredClusterVersion does not misread a new store.
func (r *Registrar) keepFounders(founders []int32) error {
	version, err := storedClusterVersion(r.env.Store)
	if err != nil {
		return fmt.Errorf("read the cluster version: %w", err)
	}
	var v []byte
	for _, n := range founders {
		v = binary.BigEndian.AppendUint32(v, uint32(n))
	}
	if err := r.env.Store.Do(&persistence.Write{Sets: []persistence.KV{{Key: foundersKey, Value: v}, encodeClusterVersion(version)}}); err != nil {
		return fmt.Errorf("store the bootstrap voters: %w", err)
	}
	return nil
}

// ClusterOf is the id of the cluster whose metadata are in store; "" where there are none.
// What one of several founders has there does not count before the cluster has known
// the node: the others may have begun without it.
func ClusterOf(store *persistence.Store) (string, error) {
	log := raftLogs(store)[metadataLogName]
	if log == nil {
		return "", nil
	}
	voters, _, _, err := replica.Needs(log, nil)
	if err != nil {
		return "", err
	}
	if _, known, err := store.Get(foundersKey); err != nil || !known && len(voters) != 1 {
		return "", err
	}
	var id string
	eachBatch(log, func(b record.Batch, failed error) bool {
		if err = failed; err == nil {
			id, err = controller.ClusterIn(b)
		}
		return err == nil && id == "" // the first batch says it
	})
	return id, err
}
