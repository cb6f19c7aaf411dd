package link

import (
	"context"
	"errors"
	"fmt"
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

// trimsItself reports whether Kafka Streams deletes a topic's records once it has processed them.
func trimsItself(topic string) bool { return strings.HasSuffix(topic, "-repartition") }

// isChangelog reports whether Kafka Streams keeps offsets of a topic in its local state.
func isChangelog(topic string) bool { return strings.HasSuffix(topic, "-changelog") }

const streamsStateNote = "%s: after a rollback, delete the local state of Kafka Streams, which holds offsets of this cluster"

// noteStreamsState is for a topic whose offsets differ at the source.
func (f *findings) noteStreamsState(topic string) {
	if isChangelog(topic) {
		f.note(streamsStateNote, topic)
	}
}

// noteScaling names what the source cannot repeat of ordered scaling.
func (f *findings) noteScaling(v *view, m mirror) {
	if m.ShrunkTo > 0 {
		f.note("%s: partitions from %d on were removed here; the source keeps their earlier records, which groups may read again", m.Topic, m.ShrunkTo)
	}
	if t, ok := v.Topic(m.Topic); ok && len(t.Before()) > 0 {
		f.note("%s: scale=ordered does not go back; a group that has yet to read past a change of the partition count may get keys out of order at the source", m.Topic)
	}
}

// noteDifferences names what is not the same at the source.
func (f *findings) noteDifferences(s *Service, m mirror, progress func(partition.ID) copyback.Progress) {
	f.noteScaling(s.view(), m)
	var shifted []string
	var records int64
	for _, id := range partitionsOf(m) {
		p := progress(id)
		records += p.Records + p.End - p.Local
		if p.Shifted {
			cut, _ := m.promotedAt(id.Index)
			shifted = append(shifted, fmt.Sprintf("partition %d from %d on", id.Index, cut))
		}
		if p.Lost.Count > 0 && !trimsItself(m.Topic) {
			f.note("%s: %d of the offsets %d to %d were deleted here before they were copied back, so the source lacks their records", id, p.Lost.Count, p.Lost.From, p.Lost.To-1)
		}
		if p.Expired {
			f.note("%s: keys that retention or a trim has removed here stay at the source until they expire there, even if they were deleted later", m.Topic)
		}
		if p.Late.Count > 0 {
			f.note("%s: %d of the offsets %d to %d at the source have late writes that are not here; this cluster's records follow them", id, p.Late.Count, p.Late.From, p.Late.To-1)
		}
	}
	if len(shifted) > 0 {
		f.note("%s: offsets differ at the source (%s), which gets no markers and no aborted or deleted records; only those of groups are translated", m.Topic, some(shifted))
		f.noteStreamsState(m.Topic)
	}
	if records > 0 && m.config(s, "message.timestamp.type") == "LogAppendTime" {
		f.note("%s: append times differ at the source, which stamps each record when it is copied back", m.Topic)
	}
}

func isDiverged(err error) bool { return errors.As(err, new(*copyback.DivergedError)) }

func (m mirror) copyError(index int32, err error) error {
	if m.recreated(index) && isDiverged(err) {
		return fmt.Errorf("partition %d was removed here and added again, so its earlier records count as late writes: %w", index, err)
	}
	return fmt.Errorf("partition %d: %w", index, err)
}

// addFailures adds a problem for each different error among the partitions of m.
func (c *copyBack) addFailures(f *findings, m mirror, wanted func(error) bool) {
	told := map[string]bool{}
	for _, id := range partitionsOf(m) {
		if err := c.Progress(id).Err; err != nil && wanted(err) && (isDiverged(err) || !told[err.Error()]) {
			told[err.Error()] = true
			f.fail(m.Topic, m.copyError(id.Index, err))
		}
	}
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
