package link

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/copyback"
	"github.com/sluicehq/sluice/topologies/configs"
)

// copyBackBytes is the most that a round of the copier holds: what it has read, and what it sends.
const copyBackBytes = 16 << 20

// copyBack is a copier with its two clusters. A rollback, its dry run and the continuous copy each
// have one. It belongs to one goroutine.
type copyBack struct {
	*copyback.Copier
	s             *session
	source, local *wireLog
	store         checkpointStore
	tracked       map[string]*group // see trackGroups
}

// newCopyBack fills in the options, apart from Force and Paced.
func newCopyBack(s *session, o copyback.Options) *copyBack {
	c := &copyBack{
		s:      s,
		source: &wireLog{end: highWatermark, explain: atSource, stepped: func() {}},
		local:  &wireLog{end: lastStable, explain: locally, stepped: func() {}},
		store:  checkpointStore{service: s.Service},
	}
	if !s.view().Enabled(controller.FeatureCutover) {
		c.store.unstored = map[partition.ID]copyback.Stored{}
	}
	o.ReserveKeys = s.Memory.ReserveKeys
	o.Local, o.Source, o.Store = c.local, c.source, c.store
	o.Generation = s.view().Lineage().Current().ID
	c.Copier = copyback.New(o)
	return c
}

// refresh reads the metadata of both clusters.
func (c *copyBack) refresh(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	source, local, err := bothSides(ctx, c.s)
	if err == nil {
		c.use(source, local)
	}
	return err
}

func (c *copyBack) use(source, local side) {
	source.throttle = c.source.throttle
	c.source.side, c.local.side = source, local
}

// partitions returns those of m that the source has, and an error unless they are all.
func (c *copyBack) partitions(m mirror) (list []copyback.Partition, err error) {
	err = m.checkTarget(c.source.known)
	if count := len(c.source.known[m.Topic].routes); count > 0 {
		m.partitions = min(m.partitions, count)
	}
	if lost := m.checkTarget(c.source.known); lost != nil {
		return nil, lost
	}
	batchBytes, _ := strconv.Atoi(m.config(c.s.Service, "max.message.bytes")) // configs are checked when they are set
	tombstones := tombstoneLife(m.localConfig(c.s.Service, "delete.retention.ms"))
	compacted := m.compacted(c.s.Service) || m.WasCompacted || m.compactedHere(c.s.Service)
	for _, id := range partitionsOf(m) {
		p := copyback.Partition{ID: id, BatchBytes: batchBytes, Compacted: compacted, TombstoneLife: tombstones}
		p.Cut, p.Next = m.promotedAt(id.Index)
		if compacted {
			p.LeaderEpoch = c.local.routeOf(id).epoch
		}
		list = append(list, p)
	}
	return list, err
}

// recreated reports whether a shrink has removed an earlier partition with this index. The new one
// shares no offsets with the source's.
func (m mirror) recreated(index int32) bool { return m.ShrunkTo > 0 && index >= m.ShrunkTo }

// promotedAt returns the Cut and Next of a copyback.Partition.
func (m mirror) promotedAt(index int32) (cut, next int64) {
	if m.recreated(index) {
		return 0, 0
	}
	return offsetAt(m.Ends, index), offsetAt(m.Next, index)
}

func (m mirror) compactedHere(s *Service) bool {
	return strings.Contains(m.localConfig(s, "cleanup.policy"), "compact")
}

// recordCompaction lets a later copy look for missed tombstones, even if compaction is off again by then.
func recordCompaction(ctx context.Context, s *session) error {
	if !canRollBack(s.link) {
		return nil
	}
	var changes []controller.ObjectChange
	for _, m := range s.mirrors(linkapi.Promoted) {
		if !m.WasCompacted && !strings.Contains(m.Configs["cleanup.policy"], "compact") && m.compactedHere(s.Service) {
			m.WasCompacted = true
			changes = append(changes, m.Change())
		}
	}
	return s.put(ctx, changes...)
}

func (m mirror) localConfig(s *Service, name string) string {
	config, _ := configs.Topic.Find(name)
	topic, node := controller.Resource{Kind: controller.TopicResource, Name: m.Topic}, s.Broker()
	return s.view().Values(topic, config, node.Node(), node.Settings().Configs)[0].Text
}

// copyFor runs rounds for about a period, and reports whether there is more to copy at once.
func (c *copyBack) copyFor(ctx context.Context, period time.Duration) bool {
	reserved, release := c.s.Memory.ReserveShare(copyBackBytes)
	defer release()
	bytes := reserved / 2
	if rate := c.s.link.Throttle; rate > 0 && c.source.throttle != nil {
		bytes = int(min(int64(bytes), rate))
	}
	for began := time.Now(); ; {
		sent, more := c.Round(ctx, bytes)
		if c.source.throttle != nil {
			c.source.throttle(ctx, sent)
		}
		if !more || ctx.Err() != nil || time.Since(began) > period {
			return more
		}
	}
}
