package copyback

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

// copyBackBytes is the most that a round of the copier holds: what it has read, and what it sends.
const copyBackBytes = 16 << 20

// copyBack is a copier with its two clusters. A rollback, its dry run and the continuous copy each
// have one. It belongs to one goroutine.
type copyBack struct {
	*Copier
	s             *session.Session
	state         *State
	source, local *wireLog
	store         checkpointStore
	tracked       map[string]*cluster.Group // see trackGroups
}

// newCopyBack fills in the options, apart from Force and Paced.
func newCopyBack(s *session.Session, state *State, o Options) *copyBack {
	c := &copyBack{
		s:      s,
		state:  state,
		source: &wireLog{end: cluster.HighWatermark, explain: finding.AtSource, stepped: func() {}},
		local:  &wireLog{end: cluster.LastStable, explain: locally, stepped: func() {}},
		store:  checkpointStore{node: s.Node},
	}
	o.ReserveKeys = s.Memory.ReserveKeys
	o.Local, o.Source, o.Store = c.local, c.source, c.store
	o.Generation = s.View().Lineage().Current().ID
	c.Copier = New(o)
	return c
}

// refresh reads the metadata of both clusters.
func (c *copyBack) refresh(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.RequestTimeout)
	defer cancel()
	source, local, err := session.BothSides(ctx, c.s)
	if err == nil {
		c.use(source, local)
	}
	return err
}

func (c *copyBack) use(source, local cluster.Side) {
	source.Throttle = c.source.Throttle
	c.source.Side, c.local.Side = source, local
}

// partitions returns those of m that the source has, and an error unless they are all.
func (c *copyBack) partitions(m mirror.Topic) (list []Partition, err error) {
	err = m.CheckTarget(c.source.Known)
	if count := len(c.source.Known[m.Topic].Routes); count > 0 {
		m.Partitions = min(m.Partitions, count)
	}
	if lost := m.CheckTarget(c.source.Known); lost != nil {
		return nil, lost
	}
	batchBytes, _ := strconv.Atoi(c.s.SourceConfig(m, "max.message.bytes")) // configs are checked when they are set
	tombstones := session.TombstoneRetention(c.s.LocalConfig(m, "delete.retention.ms"))
	compacted := c.s.Compacted(m) || m.WasCompacted || c.s.CompactedHere(m)
	for _, id := range mirror.PartitionsOf(m) {
		p := Partition{ID: id, BatchBytes: batchBytes, Compacted: compacted, TombstoneRetention: tombstones}
		p.PromotionEnd, p.Next = m.PromotedAt(id.Index)
		if compacted {
			p.LeaderEpoch = c.local.RouteOf(id).Epoch
		}
		list = append(list, p)
	}
	return list, err
}

// RecordCompaction lets a later copy look for missed tombstones, even if compaction is off again by then.
func RecordCompaction(ctx context.Context, s *session.Session) error {
	if !mirror.CanRollBack(s.Link) {
		return nil
	}
	var changes []controller.ObjectChange
	for _, m := range s.Mirrors(linkapi.Promoted) {
		if !m.WasCompacted && !strings.Contains(m.Configs["cleanup.policy"], "compact") && s.CompactedHere(m) {
			m.WasCompacted = true
			changes = append(changes, m.Change())
		}
	}
	return s.Put(ctx, changes...)
}

// copyFor runs rounds for about a period, and reports whether there is more to copy at once.
func (c *copyBack) copyFor(ctx context.Context, period time.Duration) bool {
	reserved, release := c.s.Memory.ReserveShare(copyBackBytes)
	defer release()
	bytes := reserved / 2
	if rate := c.s.Link.Throttle; rate > 0 && c.source.Throttle != nil {
		bytes = int(min(int64(bytes), rate))
	}
	for began := time.Now(); ; {
		sent, more := c.Round(ctx, bytes)
		if c.source.Throttle != nil {
			c.source.Throttle(ctx, sent)
		}
		if !more || ctx.Err() != nil || time.Since(began) > period {
			return more
		}
	}
}

var errNotCoordinator = errors.New("the controller has moved")

// checkpointStore keeps the copier's checkpoints in the cluster metadata.
type checkpointStore struct {
	node *session.Node
}

// obsoleteCheckpoints are those whose link or topic is gone, or whose topic is mirrored again.
func obsoleteCheckpoints(v *mirror.View) []controller.Object {
	stored := v.Objects(linkmeta.CopyBackKind)
	if len(stored) == 0 {
		return nil
	}
	current := map[string]bool{}
	for _, m := range v.Mirrors {
		for _, id := range mirror.PartitionsOf(m) {
			current[v.CheckpointName(id)] = m.State != linkapi.Mirroring
		}
	}
	return slices.DeleteFunc(slices.Clone(stored), func(o controller.Object) bool { return current[o.Name] })
}

// Load implements Store.
func (c checkpointStore) Load(id partition.ID) Stored {
	view := c.node.View()
	if o, ok := view.Object(linkmeta.CopyBackKind, view.CheckpointName(id)); ok {
		return Stored{Value: o.Value, Version: o.Version}
	}
	return Stored{Version: controller.ObjectAbsent}
}

// Save implements Store.
func (c checkpointStore) Save(ctx context.Context, checkpoints map[partition.ID]Stored) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.RequestTimeout)
	defer cancel()
	var changes []controller.ObjectChange
	for id, stored := range checkpoints {
		if view := c.node.View(); view.Mirrors[id.Topic].Link != "" {
			changes = append(changes, controller.ObjectChange{Kind: linkmeta.CopyBackKind, Name: view.CheckpointName(id), Value: stored.Value, IfVersion: stored.Version})
		}
	}
	return locally("store the checkpoint", c.node.Put(ctx, changes...))
}

// Confirm implements Store.
func (c checkpointStore) Confirm(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.StepTimeout)
	defer cancel()
	if err := c.node.Control().CatchUp(ctx); err != nil {
		return locally("ask the controller", err)
	}
	if !c.node.Coordinates() {
		return errNotCoordinator
	}
	return nil
}
