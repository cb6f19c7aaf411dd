package broker

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/persistence"
)

// Nodes are backed up at different moments, and partitions move in between. So a restored
// node may lack a log that the metadata places on it, have one that belongs elsewhere, or have
// one whose voters are other nodes. Such a log is held: neither started nor deleted, until the
// other nodes have said what they have (salvage.go). Then one of three things happens:
//
//   - The partition can elect a leader without it. The replica starts, or the log is deleted.
//   - It cannot, and a node has a complete log. The node with the longest takes over: it
//     becomes the only replica, and then moves the partition to where it belongs.
//   - No node has a complete log. The partition stays offline until an operator accepts that. An
//     only replica of which nothing is left need not wait if the tier has it, or after a repair.

// heldLogs are the logs that this node holds back. The reconciler acts on them, and
// broker/salvage decides. mu guards the fields below it, and is not held during I/O. Logs are
// added only by the review, once in each run of the node.
type HeldLogs struct {
	loop          *loop
	env           *nodeEnv
	catalog       *Catalog
	leaders       *Leaders
	placementWake bell

	mu       sync.Mutex
	reviewed bool
	state    copyState
	logs     map[place]heldLog
	// takeovers are the replicas that partitions go to once this node has led them alone.
	takeovers map[place][]int32
}

type heldLog struct {
	verdict verdict
	why     string // what it waits for
}

type verdict int

const (
	undecided  verdict = iota
	rejoin             // other replicas have the partition
	startEmpty         // it has never moved, and no node has an entry of it
	takeOver
)

func (at place) logName() string { return partition.LogName(at.topic, at.index) }

func (at place) takeoverKey() []byte { return persistence.NodeKey("takeover/" + at.logName()) }

// in finds the partition; p is nil if it was deleted.
func (at place) in(image *controller.Image) (id partition.ID, p *controller.Partition) {
	t, ok := image.TopicByID(at.topic)
	if !ok || int(at.index) >= len(t.Partitions) || at.index < 0 {
		return id, nil
	}
	return partition.ID{Topic: t.Name, Index: at.index}, &t.Partitions[at.index]
}

// holds reports whether the log must be left alone.
func (h *HeldLogs) holds(at place) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	_, held := h.logs[at]
	return held
}

// blocks reports whether the replica must not start: it is held, or the review may yet hold it.
func (h *HeldLogs) blocks(at place, p *controller.Partition, logs func() map[string]bool) bool {
	h.mu.Lock()
	_, held := h.logs[at]
	reviewed := h.reviewed
	h.mu.Unlock()
	return held || !reviewed && p.Moved && !logs()[at.logName()]
}

// pending reports that no partition may start, as it is not known yet which ones are held.
func (h *HeldLogs) pending() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.state&copied != 0 && !h.reviewed
}

// reconcile runs before each pass of the reconciler, with a current image.
func (h *HeldLogs) reconcile(image *controller.Image) error {
	h.mu.Lock()
	reviewed, held, busy := h.reviewed, maps.Clone(h.logs), len(h.logs)+len(h.takeovers) > 0
	state := h.state
	h.mu.Unlock()
	if !reviewed {
		return h.review(image, state)
	}
	if !busy {
		if state == 0 {
			return nil
		}
		return h.setState(^copyState(0), 0)
	}
	logs := raftLogs(h.env.Store)
	for at, log := range held {
		id, p := at.in(image)
		if p != nil && log.verdict == undecided {
			continue
		}
		released, err := h.applyVerdict(image, at, log.verdict, logs[at.logName()])
		if err != nil {
			return fmt.Errorf("restored replica of %s: %w", id, err)
		}
		if released {
			h.mu.Lock()
			delete(h.logs, at)
			h.mu.Unlock()
			h.placementWake.ring() // it may have been the last
		}
	}
	return nil
}

func (h *HeldLogs) setState(unset, set copyState) error {
	state, err := changeCopyState(h.env.Store, unset, set)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.state = state
	return err
}

// review finds the logs to hold, once in each run of the node.
func (h *HeldLogs) review(image *controller.Image, state copyState) error {
	held, takeovers := map[place]heldLog{}, map[place][]int32{}
	logs := raftLogs(h.env.Store)
	for _, t := range image.Topics() {
		for n := range t.Partitions {
			at, p := place{t.ID, int32(n)}, &t.Partitions[n]
			log := logs[at.logName()]
			if log != nil && log.Offline() != nil {
				continue // it cannot be marked, and does not vote
			}
			// Replicas that are all empty elect nobody. With consent, a partition goes on from the tier.
			emptied := state&(asIs|copied) == asIs && (t.Tiered() || inTier(image, t.ID)) && h.env.belongs(p) && (log == nil || log.LastEntry().Index == 0)
			// An only replica needs none, although it was ordered to move while its node was away.
			me, _ := image.Broker(h.env.Node())
			stranded := log == nil && me.Since > p.Created && p.Target != nil && slices.Equal(p.Replicas, []int32{me.Node})
			emptied = emptied || stranded && inTier(image, t.ID)
			// The voters that an empty log knows are the bootstrap voters, and a move has changed them.
			emptied = emptied || p.Moved && emptiedByRepair(me.Node, p, log)
			if h.env.Exchange == nil || log != nil && state&copied == 0 && !emptied {
				continue
			}
			hold, to, err := h.inspect(at, p, log, emptied)
			if err != nil {
				return fmt.Errorf("check the replica of %s-%d: %w", t.Name, n, err)
			}
			if hold {
				held[at] = heldLog{why: "the other nodes are being asked for it"}
			}
			if to != nil {
				takeovers[at] = to
			}
		}
	}
	unset, set := ^copyState(0), copyState(0)
	if len(held)+len(takeovers) > 0 {
		unset, set = vouched, copied|reviewed
	}
	if err := h.setState(unset, set); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.logs, h.takeovers, h.reviewed = held, takeovers, true
	h.loop.nudge()
	return nil
}

// inspect reports whether log, which may be nil, is held, and the target of its takeover.
func (h *HeldLogs) inspect(at place, p *controller.Partition, log *persistence.Log, emptied bool) (hold bool, to []int32, err error) {
	store, self := h.env.Store, h.env.Node()
	onlyHere := slices.Equal(p.Nodes(), []int32{self})
	if log == nil || emptied {
		// The only replica was lost with a disk. An empty one knows only the first voters.
		if !emptied && (!onlyHere || !p.Moved || slices.Equal(p.Founders, p.Nodes())) {
			return false, nil, nil
		}
		if err := h.setState(0, copied|reviewed); err != nil {
			return false, nil, err
		}
		if log, err = store.OpenLog(at.logName(), persistence.LogOptions{Raft: true, Unclean: true}); err != nil {
			return false, nil, err
		}
		return true, nil, store.Do(replica.MarkRestored(log))
	}
	has, err := replica.Inspect(log, uint64(self))
	if err != nil {
		return false, nil, err
	}
	if v, begun, err := store.Get(at.takeoverKey()); err != nil || begun {
		if err == nil {
			err = json.Unmarshal(v, &to)
		}
		return has.Restored, to, err
	}
	if h.env.belongs(p) && !onlyHere && slices.Equal(has.Voters, []uint64{uint64(self)}) {
		return true, nil, store.Do(replica.MarkRestored(log)) // it would acknowledge alone
	}
	foreign := func(voter uint64) bool { return !slices.Contains(p.Nodes(), int32(voter)) }
	return has.Restored && (!has.Complete || slices.ContainsFunc(has.Voters, foreign)), nil, nil
}

// applyVerdict acts on a verdict, and reports whether the log is not held any more.
func (h *HeldLogs) applyVerdict(image *controller.Image, at place, v verdict, log *persistence.Log) (released bool, err error) {
	store, self := h.env.Store, h.env.Node()
	id, p := at.in(image)
	switch {
	case log == nil:
		return true, nil
	case p == nil, v != takeOver && !h.env.belongs(p):
		return true, store.DeleteLog(log.Name())
	case v == takeOver:
		return slices.Equal(controller.WantedReplicas(p), []int32{self}), h.beginTakeover(image, at, p, log)
	case v == startEmpty:
		h.env.Log.Warn("partition is in no backup, and starts empty", "partition", id)
		return true, nil
	}
	has, err := replica.Inspect(log, uint64(self))
	// Such a log names voters that could elect each other beside the real ones.
	if err == nil && p.Moved && (!has.Complete || slices.Equal(has.Voters, []uint64{uint64(self)})) {
		_, err = store.RenewLog(log.Name(), persistence.LogOptions{Raft: true}, false, "the restored replica was outdated; it is copied again from the leader")
	}
	return err == nil, err
}

// beginTakeover makes this node the only voter in log, unless it has done so.
func (h *HeldLogs) beginTakeover(image *controller.Image, at place, p *controller.Partition, log *persistence.Log) error {
	h.mu.Lock()
	_, begun := h.takeovers[at]
	h.mu.Unlock()
	if begun {
		return nil
	}
	var others []uint64
	for _, member := range image.Brokers {
		if member.Node != h.env.Node() {
			others = append(others, uint64(member.Node))
		}
	}
	w, err := replica.TakeOver(log, uint64(h.env.Node()), others)
	if err != nil {
		return err
	}
	to, _ := json.Marshal(p.WantedListed()) // numbers
	w.Sets = append(w.Sets, persistence.KV{Key: at.takeoverKey(), Value: to})
	if err := h.env.Store.Do(w); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.takeovers[at] = p.WantedListed()
	h.loop.nudge()
	return nil
}

// heldListMax is how many partitions HeldPartitions names.
const heldListMax = 20

// HeldPartitions says of each replica that is held back after a restore what it waits for.
func (h *HeldLogs) HeldPartitions() (list []string) {
	image := h.catalog.image()
	h.mu.Lock()
	defer h.mu.Unlock()
	for at, log := range h.logs {
		if id, p := at.in(image); p != nil && log.verdict == undecided {
			list = append(list, fmt.Sprintf("partition %s is offline: %s", id, log.why))
		}
	}
	slices.Sort(list)
	if more := len(list) - heldListMax; more > 0 {
		list = append(list[:heldListMax], fmt.Sprintf("%d more partitions are offline; the log names them", more))
	}
	return list
}
