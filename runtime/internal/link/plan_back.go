package link

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
)

// noteWayBack names the topics whose new records a rollback cannot write to the source as they are here.
func noteWayBack(ctx context.Context, s *session, source side, mirrors []mirror) {
	transactional := transactionalTopics(ctx, source, mirrors)
	var stamped, compacted, transacted, changelogs []string
	for _, m := range mirrors {
		if m.config(s.Service, "message.timestamp.type") == "LogAppendTime" {
			stamped = append(stamped, m.Topic)
		}
		switch {
		case transactional[m.Topic]:
			transacted = append(transacted, m.Topic)
		case m.compacted(s.Service):
			compacted = append(compacted, m.Topic)
		default:
			continue
		}
		if isChangelog(m.Topic) {
			changelogs = append(changelogs, m.Topic)
		}
	}
	const translated = "; group offsets are translated, but not those kept elsewhere, as in a Flink savepoint"
	for format, topics := range map[string][]string{
		"%s: with LogAppendTime, records that a rollback copies back get new append times as their timestamps": stamped,
		"%s: compacted, so records that a rollback copies back may get other offsets" + translated:             compacted,
		"%s: written in transactions, so records that a rollback copies back get other offsets" + translated:   transacted,
		streamsStateNote: changelogs,
	} {
		for _, names := range nameLists(topics) {
			s.note(format, names)
		}
	}
}

// transactionalTopics goes by the producers that the source remembers, and by each topic's last batch:
// producers expire, and Kafka tells them only from 2.8 on. The estimate has reported what cannot be read.
func transactionalTopics(ctx context.Context, source side, mirrors []mirror) map[string]bool {
	found := map[string]bool{}
	for some := range slices.Chunk(partitionsOf(mirrors...), requestPartitions) {
		var asked kadm.TopicsSet
		for _, id := range some {
			asked.Add(id.Topic, id.Index)
		}
		described, _ := source.admin.DescribeProducers(ctx, asked)
		described.EachProducer(func(p kadm.DescribedProducer) {
			found[p.Topic] = found[p.Topic] || p.CoordinatorEpoch >= 0 || p.CurrentTxnStartOffset >= 0
		})
	}
	ends, _ := source.list(ctx, highWatermark, partitionsOf(mirrors...))
	for _, m := range mirrors {
		ids := partitionsOf(m)
		if at := slices.IndexFunc(ids, func(id partition.ID) bool { return ends[id] > 0 }); at >= 0 && !found[m.Topic] {
			last := sampleBatches(ctx, source, fetchLimits{bytes: 1}, ids[at], ends[ids[at]]-1)
			found[m.Topic] = slices.ContainsFunc(last, record.Batch.Transactional)
		}
	}
	return found
}
