package broker

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
)

// Balancer chooses the leaders of the partitions that this node leads now. It has no state.
type Balancer struct {
	env      *nodeEnv
	catalog  *Catalog
	leaders  *Leaders
	disks    *DiskMonitor
	watchdog *Watchdog
}

// wantedLeader is who should lead a partition that this node leads: the preferred
// replica, unless a full disk or a sick node is involved. Then it is the first healthy
// in-sync replica. Without one the leader stays, so that reads and trims go on.
func (b *Balancer) wantedLeader(image *controller.Image, ref partition.Ref, p *controller.Partition) int32 {
	preferred := image.Preferred(p)
	me, _ := image.Broker(b.env.Node())
	// Neither a draining node nor a third voter waits for a preferred replica that is behind.
	awaited := me.Live() && p.ThirdVoter() != me.Node || slices.Contains(ref.InSync(), uint64(preferred))
	if awaited && !stopping(image, preferred) && !b.watchdog.avoids(ref.ID(), preferred) && !b.disks.isFull(b.env.Node()) {
		return preferred
	}
	inSync, fallback := ref.InSync(), b.env.Node()
	for _, node := range p.Replicas {
		if slices.Contains(p.Target, b.env.Node()) && !slices.Contains(p.Target, node) {
			continue // a replica that is leaving would hand leadership straight back
		}
		eligible := node == b.env.Node() && me.Live() || b.leaders.stays(image, node) && slices.Contains(inSync, uint64(node))
		switch {
		case eligible && !b.watchdog.avoids(ref.ID(), node):
			return node
		case eligible && !me.Live() && fallback == b.env.Node():
			fallback = node
		}
	}
	return fallback
}

// stopping reports that a node drains without an operator's order, so its clients would soon have to move again.
func stopping(image *controller.Image, node int32) bool {
	b, _ := image.Broker(node)
	return b.State == controller.Draining && !b.Remove && !image.Drained(node)
}

// heir is a node that could lead a partition in the place of this one; 0: none.
// One that is sick or has a full disk is the last choice.
func (b *Balancer) heir(r partition.Ref) (heir uint64) {
	voters, _ := r.Members()
	image := b.catalog.image()
	for _, n := range r.InSync() {
		if slices.Contains(voters, n) && b.leaders.stays(image, int32(n)) {
			if heir = n; b.watchdog.fit(r.ID(), n) {
				break
			}
		}
	}
	return heir
}

// transferMetadata has another node lead the metadata, if this one does.
func (b *Balancer) transferMetadata() bool {
	r := b.catalog.metadata.Load()
	if r == nil || !r.Leading() {
		return false
	}
	to := b.heir(*r)
	if to == 0 {
		return false
	}
	r.Transfer(to, func(err error) {
		if err != nil {
			b.env.Log.Debug("cannot transfer controller leadership", "to", to, "err", err)
		}
	})
	return true
}

// transferController hands the metadata to a node with space, if there is one.
func (b *Balancer) transferController() bool {
	r := b.catalog.metadata.Load()
	return r != nil && r.Leading() && !b.disks.isFull(int32(b.heir(*r))) && b.transferMetadata()
}

// Elect has a partition led by another of its replicas. It blocks until that
// replica is about to lead.
func (b *Balancer) Elect(ctx context.Context, id partition.ID, to int32) error {
	node, epoch, ok := b.leaders.Leader(id)
	if !ok {
		return fmt.Errorf("%s: %w: no leader is known", id, partition.ErrNotLeader)
	}
	q := Elect{id, epoch, to}
	m, err := askNode(ctx, b.env, node, q, func(done func(Elected)) { b.electFor(q, done) })
	return cmp.Or(err, m.Failure.error())
}

func (b *Balancer) electFor(m Elect, done func(Elected)) {
	ref, err := b.catalog.here(m.ID, m.Epoch)
	if err == nil && m.To != b.env.Node() && b.disks.isFull(m.To) {
		err = fmt.Errorf("node %d cannot lead %s: %w", brokerid.Of(m.To), m.ID, errDiskFull)
	} else if err == nil && m.To != b.env.Node() && !b.watchdog.fit(m.ID, uint64(m.To)) {
		err = fmt.Errorf("node %d cannot lead %s: it is unhealthy; see sluice cluster health", brokerid.Of(m.To), m.ID)
	}
	if err != nil {
		done(Elected{failureOf(err)})
		return
	}
	ref.Transfer(uint64(m.To), func(err error) { done(Elected{failureOf(err)}) })
}
