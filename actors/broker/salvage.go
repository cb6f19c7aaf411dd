package broker

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/persistence"
)

const salvageEvery = time.Second

// describe answers AskLogs.
func (h *HeldLogs) describe(q AskLogs) LogsAre {
	h.mu.Lock()
	reviewed, held, takeovers, answer := h.reviewed, maps.Clone(h.logs), maps.Clone(h.takeovers), LogsAre{AsIs: h.state&asIs != 0}
	h.mu.Unlock()
	if !reviewed {
		return LogsAre{}
	}
	image, logs := h.catalog.image(), raftLogs(h.env.Store)
	for _, id := range q.Logs {
		at := place{id.Topic, id.Index}
		var has replica.Stored
		if log := logs[at.logName()]; log != nil {
			var err error
			if has, err = replica.Inspect(log, uint64(h.env.Node())); err != nil {
				h.env.Log.Warn("cannot tell a restored node what this one has of a partition", "log", log.Name(), "err", err)
				return LogsAre{}
			}
		}
		is := LogIs{Term: has.Term, Index: has.Index, Complete: has.Complete, TakingOver: takeovers[at] != nil}
		_, is.Held = held[at]
		_, p := at.in(image)
		is.Runs = !is.Held && p != nil && h.env.belongs(p)
		answer.Logs = append(answer.Logs, is)
	}
	return answer
}

// salvage is an incarnation of broker/salvage. It sleeps unless logs are held.
func (h *HeldLogs) salvage(in *supervise.Run) {
	for h.loop.proceed(in.Ctx) {
		h.mu.Lock()
		held, takeovers := maps.Clone(h.logs), maps.Clone(h.takeovers)
		h.mu.Unlock()
		var again <-chan time.Time
		if len(held)+len(takeovers) > 0 {
			h.decideAll(in.Ctx, held, takeovers)
			h.advance(in.Ctx, held, takeovers)
			h.placementWake.ring()
			again = time.After(salvageEvery)
		}
		select {
		case <-h.loop.wake:
		case <-again:
		case <-in.Ctx.Done():
		}
	}
}

// decideAll asks every node about the undecided logs, and records the verdicts.
func (h *HeldLogs) decideAll(ctx context.Context, held map[place]heldLog, takeovers map[place][]int32) {
	var q AskLogs
	for at, log := range held {
		if log.verdict == undecided {
			q.Logs = append(q.Logs, LogID{at.topic, at.index})
		}
	}
	if len(q.Logs) == 0 {
		return
	}
	image := h.catalog.image()
	nodes := h.askAll(ctx, image, q)
	for i, log := range q.Logs {
		at := place{log.Topic, log.Index}
		id, p := at.in(image)
		if p == nil {
			continue
		}
		next := heldLog{verdict: rejoin}
		if takeovers[at] != nil {
			next.verdict = takeOver
		} else if _, _, led := h.leaders.Leader(id); !led {
			next = decide(h.env.Node(), p, nodes, i)
		}
		if next.why == missing && slices.Equal(p.Replicas, []int32{h.env.Node()}) {
			repaired := emptiedByRepair(h.env.Node(), p, h.env.Store.FindLog(at.logName()))
			next = decideOnlyReplica(allEmpty(nodes, i), inTier(image, at.topic), repaired)
		}
		switch {
		case next == held[at]:
			continue
		case next.verdict == takeOver:
			h.env.Log.Warn("no replica of the partition can lead it; it continues from this node's copy, and is then moved to its replicas", "partition", id, "note", next.why)
		case next.why == missing:
			h.env.Log.Error("partition is offline: "+next.why, "partition", id)
		case next.verdict == undecided:
			h.env.Log.Info("partition is offline: "+next.why, "partition", id)
		}
		h.mu.Lock()
		if _, still := h.logs[at]; still {
			h.logs[at] = next
		}
		h.mu.Unlock()
	}
}

// decideOnlyReplica says what becomes of an only replica of which no node has a complete copy. It
// needs no operator only if no node has a part of it either.
func decideOnlyReplica(allEmpty, inTier, repaired bool) heldLog {
	switch {
	case allEmpty && inTier:
		return heldLog{takeOver, "it is refilled from the tier"}
	case allEmpty && repaired:
		return heldLog{takeOver, "it starts empty, as the repair has reported"}
	}
	return heldLog{why: missing}
}

// allEmpty reports that every node has answered, and has no entry of log i.
func allEmpty(nodes []nodeLogs, i int) bool {
	return !slices.ContainsFunc(nodes, func(n nodeLogs) bool { return n.Logs == nil || n.Logs[i].Index > 0 })
}

// nodeLogs is a node's answer. Logs is nil if it gave none.
type nodeLogs struct {
	controller.Broker
	LogsAre
}

// askAll asks the members, except those that an operator has declared lost.
func (h *HeldLogs) askAll(ctx context.Context, image *controller.Image, q AskLogs) (nodes []nodeLogs) {
	for _, member := range image.Brokers {
		if member.State == controller.Gone || member.ControllerOnly || GivenUp(h.env.Store, member.Node, member.Store) {
			continue
		}
		n := nodeLogs{Broker: member}
		if member.Node == h.env.Node() {
			n.LogsAre = h.describe(q)
		} else if h.leaders.reachable(member.Node) {
			n.LogsAre, _ = askPeer[LogsAre](ctx, h.env, member.Node, q) // the next round asks again
		}
		if len(n.Logs) != len(q.Logs) {
			n.Logs = nil
		}
		nodes = append(nodes, n)
	}
	return nodes
}

const missing = "no node has a complete copy of its records, as it moved between the nodes' backups or its disk was lost. " +
	"Restore a backup that has it (see sluice restore --check), or delete the topic. " +
	"To go on with what is left, stop this node and run: sluice cluster recover DIR --as-is --accept-loss"

// decide says what self does with its held log of p, which has no known leader and is entry i
// of the answers. Held logs do not change, so all nodes choose the same one to take over.
func decide(self int32, p *controller.Partition, nodes []nodeLogs, i int) heldLog {
	accepted := slices.ContainsFunc(nodes, func(n nodeLogs) bool { return n.AsIs })
	var waits string
	var holders []nodeLogs
	ordinary, complete := false, false
	for _, n := range nodes {
		assigned, name := slices.Contains(p.Nodes(), n.Node), cmp.Or(n.Name, strconv.Itoa(int(n.Node)))
		switch {
		case n.Logs == nil:
			if assigned || n.Up() || p.Moved && !accepted {
				waits = "waiting to hear what " + name + " has of it"
			}
		case n.Logs[i].TakingOver:
			return heldLog{why: "it is being recovered from the copy on " + name}
		default:
			is := n.Logs[i]
			ordinary = ordinary || is.Runs && (is.Complete || len(p.Nodes()) == 1)
			complete = complete || is.Complete
			if is.Held || is.Runs && !accepted {
				holders = append(holders, n)
			}
		}
	}
	switch {
	case ordinary:
		return heldLog{verdict: rejoin}
	case waits != "" || len(holders) == 0:
		return heldLog{why: cmp.Or(waits, "the other nodes are being asked for it")}
	}
	best := slices.MaxFunc(holders, func(a, b nodeLogs) int { // the first of equals
		return cmp.Or(cmp.Compare(a.Logs[i].Term, b.Logs[i].Term), cmp.Compare(a.Logs[i].Index, b.Logs[i].Index))
	})
	name := cmp.Or(best.Name, strconv.Itoa(int(best.Node)))
	switch {
	case best.Logs[i].Index == 0 && !p.Moved:
		return heldLog{verdict: startEmpty}
	case !complete && !accepted:
		return heldLog{why: missing}
	case !best.Logs[i].Held:
		return heldLog{why: fmt.Sprintf("%s has newer records than the restored replicas, and no vote. Keep them with sluice cluster recover --lost on %[1]s, "+
			"or discard them with sluice cluster recover --as-is on this node", name)}
	case best.Node != self:
		return heldLog{why: "it is being recovered from the copy on " + name}
	case !complete:
		return heldLog{takeOver, "records are missing, as an operator has accepted"}
	}
	return heldLog{takeOver, "records written after this node's backup are lost"}
}

// advance moves each partition that is being taken over to this node alone, and once that has
// led it, to its replicas.
func (h *HeldLogs) advance(ctx context.Context, held map[place]heldLog, takeovers map[place][]int32) {
	image, alone := h.catalog.image(), []int32{h.env.Node()}
	for at, to := range takeovers {
		id, p := at.in(image)
		_, waiting := held[at]
		var target []int32
		switch {
		case p == nil, !waiting && !slices.Equal(controller.WantedReplicas(p), alone): // deleted, or moved on
		case waiting:
			target = alone
		case p.Target != nil || !h.recovered(at):
			continue
		default:
			target = to
		}
		var err error
		if target != nil && !slices.Equal(target, p.WantedListed()) {
			err = h.move(ctx, controller.Placement{Topic: id.Topic, Index: id.Index, Replicas: target})
		}
		if err == nil && (!waiting || p == nil) {
			if err = h.env.Store.Do(&persistence.Write{Deletes: [][]byte{at.takeoverKey()}}); err == nil {
				h.mu.Lock()
				delete(h.takeovers, at)
				h.mu.Unlock()
			}
		}
		if err != nil && ctx.Err() == nil {
			h.env.Log.Warn("cannot move a partition that is being recovered; retrying", "partition", id, "to", brokerid.Map(target, brokerid.Of), "err", err)
		}
	}
}

// recovered reports whether this node leads the partition, and its log is an ordinary one again.
func (h *HeldLogs) recovered(at place) bool {
	id, _ := at.in(h.catalog.image())
	if ref, err := h.catalog.Partition(id); err != nil || !ref.Leading() {
		return false
	}
	log := raftLogs(h.env.Store)[at.logName()]
	if log == nil {
		return false
	}
	has, err := replica.Inspect(log, uint64(h.env.Node()))
	return err == nil && !has.Restored
}

func (h *HeldLogs) move(ctx context.Context, to controller.Placement) error {
	ctx, cancel := context.WithTimeout(ctx, peerMax)
	defer cancel()
	return controller.FirstError(h.catalog.Controller().MoveReplicas(ctx, []controller.Placement{to}))
}

// inTier reports whether the tier can refill a partition of the topic. A mirror has its source for
// that, and a rehearsal uploads nothing.
func inTier(image *controller.Image, id controller.TopicID) bool {
	t, ok := image.TopicByID(id)
	if !ok {
		return false
	}
	return (t.Tiered() || image.BackedUp() && !t.Internal) && !isMirror(image, id) && image.Fence().Kind != lineage.Rehearsal
}
