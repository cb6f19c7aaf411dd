package topicreader

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"sort"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
)

// A lake's writer may have read beyond the offset gap of a later generation, whose new records would
// then be skipped. So positions are validated by their leader epochs, as those of Kafka's consumers are.

// epochPrefix begins the journal's keys epoch/offset/…, the leader epoch of the last record read.
const epochPrefix = "epoch/"

// epochIn is -1 for a position without one.
func epochIn(values map[string][]byte, offsetKey string) int32 {
	if values[epochPrefix+offsetKey] == nil {
		return -1
	}
	return int32(offsetIn(values, epochPrefix+offsetKey))
}

func setEpoch(values map[string][]byte, offsetKey string, epoch int32) {
	values[epochPrefix+offsetKey] = strconv.AppendInt(nil, int64(epoch), 10)
}

// noteEpochs adds to changes the epochs that are new. Under mu.
func (s *Session) noteEpochs(changes map[string][]byte, position Position) {
	for slot := range position {
		key := s.offsetKey(slot)
		s.progress.change(slot, func(o *offsets) {
			if o.epoch >= 0 && o.epoch != epochIn(s.journal.values, key) {
				setEpoch(changes, key, o.epoch)
			}
		})
	}
}

// validate returns, by offset key, how far each position in values holds here: up to the first record
// of a later epoch than its own, or the log's end. It leaves out those whose epoch tells nothing,
// and gives the others the last epoch that both logs have.
func (s *Session) validate(ctx context.Context, topics kadm.TopicDetails, values map[string][]byte) (map[string]int64, error) {
	var asked kadm.OffsetForLeaderEpochRequest
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if epoch := epochIn(values, sourceIn(topics, p.Topic, p.Partition).offsetKey()); epoch >= 0 {
			asked.Add(p.Topic, p.Partition, epoch)
		}
	})
	valid := map[string]int64{}
	if len(asked) == 0 {
		return valid, nil
	}
	listing, cancel := context.WithTimeoutCause(ctx, requestTimeout, errTimeout)
	defer cancel()
	answers, err := kadm.NewClient(s.client).OffsetForLeaderEpoch(listing, asked)
	if err != nil {
		return nil, err
	}
	for topic, partitions := range answers {
		for partition, shared := range partitions {
			if shared.Err != nil {
				return nil, shared.Err
			}
			if shared.EndOffset < 0 {
				continue
			}
			log := partitionLog{sourceIn(topics, topic, partition), s.client.Broker(int(shared.NodeID))}
			key := log.offsetKey()
			if valid[key], err = log.firstRecord(ctx, shared.EndOffset, offsetIn(values, key)); err != nil {
				return nil, err
			}
			setEpoch(values, key, shared.LeaderEpoch)
		}
	}
	return valid, nil
}

func sourceIn(topics kadm.TopicDetails, topic string, partition int32) source {
	return source{topicPartition{topic, partition}, topics[topic].ID}
}

// firstRecord returns the offset of the first committed record in [from, end), or else how far the
// range is known to have none.
func (l partitionLog) firstRecord(ctx context.Context, from, end int64) (int64, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, errTimeout)
	defer cancel()
	first, err := l.scanTo(ctx, from, end, func(*kgo.Record) bool { return false })
	return min(first, end), err
}

// Two copies of a disk give the same offsets and leader epochs to different records. But a copy begins
// a new epoch when it starts. So two logs are equal up to an offset if both have it in the same epoch,
// and that epoch begins with the same record.

// startsPrefix begins the journal's keys starts/offset/…, a JSON list of epochStarts, oldest first.
const startsPrefix = "starts/"

// How many epochStarts a partition keeps, and about how many all keep together. To forget one can
// repeat records, and cannot lose one.
const (
	startsMin, startsMax = 2, 32
	startsTotal          = 2048
)

// epochStart identifies the first record that was delivered in a leader epoch.
type epochStart struct {
	From  int64  `json:"f"` // the position before it
	Epoch int32  `json:"e"`
	Sum   uint32 `json:"s"`
}

// forgottenStarts stands for those that were dropped. No record has its epoch.
var forgottenStarts = epochStart{Epoch: -2}

func recordSum(r *kgo.Record) uint32 {
	sum := crc32.ChecksumIEEE(fmt.Appendln(nil, r.Offset, recordfield.StoredMillis(r), r.ProducerID, r.Key))
	return crc32.Update(sum, crc32.IEEETable, r.Value)
}

// noteStart precedes the delivery of r.
func (o *offsets) noteStart(r *kgo.Record) {
	if !o.hasDelivered || o.deliveredEpoch != r.LeaderEpoch {
		o.starts = append(o.starts, epochStart{o.delivered, r.LeaderEpoch, recordSum(r)})
	}
	o.hasDelivered, o.deliveredEpoch = true, r.LeaderEpoch
}

func startsIn(values map[string][]byte, offsetKey string) (starts []epochStart) {
	_ = json.Unmarshal(values[startsPrefix+offsetKey], &starts) // the key may be missing
	return starts
}

func startsBefore(starts []epochStart, offset int64) []epochStart {
	return starts[:sort.Search(len(starts), func(i int) bool { return starts[i].From >= offset })]
}

// withStart returns at most limit starts. next replaces later ones, as the position has then gone back.
func withStart(starts []epochStart, next epochStart, limit int) []epochStart {
	starts = startsBefore(starts, next.From)
	if len(starts) == 0 || starts[len(starts)-1].Epoch != next.Epoch {
		starts = append(starts, next)
	}
	if len(starts) > limit {
		starts = starts[len(starts)-limit:]
		starts[0] = forgottenStarts
	}
	return starts
}

// noteStarts adds to changes the epochStarts that position has passed. Under mu.
func (s *Session) noteStarts(changes map[string][]byte, position Position) {
	limit := min(max(startsTotal/max(len(s.slots.Load().sources), 1), startsMin), startsMax)
	for slot, offset := range position {
		var passed []epochStart
		s.progress.change(slot, func(o *offsets) { passed = startsBefore(o.starts, offset) })
		if len(passed) == 0 {
			continue
		}
		key := s.offsetKey(slot)
		starts := startsIn(s.journal.values, key)
		for _, next := range passed {
			starts = withStart(starts, next, limit)
		}
		changes[startsPrefix+key], _ = json.Marshal(starts) // it always encodes
	}
}

// distrustDiverged shares no offsets of a partition in which the position in values would pass over
// other records than the lake's writer has read.
func (s *Session) distrustDiverged(ctx context.Context, c comparison, topics kadm.TopicDetails, values map[string][]byte, shared map[string]int64) error {
	listing, cancel := context.WithTimeoutCause(ctx, requestTimeout, errTimeout)
	defer cancel()
	logStarts, err := kadm.NewClient(s.client).ListStartOffsets(listing, topics.Names()...)
	if err = cmp.Or(err, logStarts.Error()); err != nil {
		return err
	}
	for topic, partitions := range logStarts {
		for partition, logStart := range partitions {
			if !c.reusesEpochs(topics[topic].Partitions[partition]) {
				continue
			}
			log := partitionLog{sourceIn(topics, topic, partition), s.client.Broker(int(topics[topic].Partitions[partition].Leader))}
			key := log.offsetKey()
			own, end := offsetIn(s.journal.values, key), min(shared[key], offsetIn(values, key))
			same, err := log.matches(ctx, startsIn(values, key), logStart.Offset, own, end)
			if err != nil {
				return err
			}
			if !same {
				s.reader.cfg.Log.Warn("the lake may have other records at this partition's offsets; continuing from the cluster's position, which can repeat records",
					"topic", topic, "partition", partition, "offset", own)
				shared[key] = 0
				c.markReused(values, key)
			}
		}
	}
	return nil
}

// matches reports whether the records in [from, end) are those of a reader that has noted starts.
func (l partitionLog) matches(ctx context.Context, starts []epochStart, logStart, from, end int64) (same bool, err error) {
	records, err := l.last(ctx, max(logStart, from), end)
	if len(records) == 0 || err != nil {
		return true, err
	}
	last := records[len(records)-1]
	if starts = startsBefore(starts, last.Offset+1); len(starts) == 0 {
		return true, nil // the lake has no start to compare; see upgrade.go
	}
	start := starts[len(starts)-1]
	if start.Epoch != last.LeaderEpoch {
		return false, nil
	}
	if start.From < from { // it is from the state that both share
		return true, nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, errTimeout)
	defer cancel()
	err = l.scan(ctx, max(logStart, start.From), end, func(first *kgo.Record) bool {
		same = recordSum(first) == start.Sum
		return false
	})
	return same, err
}

// branchPrefix begins the journal's keys branch/GENERATION/offset/…, which hold where a generation
// first read across an offset gap. Beyond that, its positions mean nothing to another restore.
const branchPrefix = "branch/"

// branchesKept is how many generations keep those keys.
const branchesKept = 4

func cutBranchKey(key string) (generation, offsetKey string, ok bool) {
	rest, ok := strings.CutPrefix(key, branchPrefix)
	generation, source, _ := strings.Cut(rest, "/offset/")
	return generation, "offset/" + source, ok
}

// noteBranches adds to changes the gaps that position has crossed. Under mu.
func (s *Session) noteBranches(changes map[string][]byte, position Position) {
	l, before := s.reader.cfg.lineage(), len(changes)
	for slot, offset := range position {
		key := branchPrefix + l.Current().ID + "/" + s.offsetKey(slot)
		s.progress.change(slot, func(o *offsets) {
			if len(l) > 1 && o.gap.to > 0 && offset > o.gap.from && s.journal.values[key] == nil {
				changes[key] = strconv.AppendInt(nil, o.gap.from, 10)
			}
		})
	}
	if len(changes) == before {
		return
	}
	recent := l[max(0, len(l)-branchesKept):]
	for key := range s.journal.values {
		if generation, _, ok := cutBranchKey(key); ok && !recent.Has(generation) {
			changes[key] = nil
		}
	}
}

// leaveOtherBranches takes positions back to where generations that are not in l branched off.
func leaveOtherBranches(values map[string][]byte, l lineage.Lineage) {
	for key := range values {
		if generation, offsetKey, ok := cutBranchKey(key); ok && !l.Has(generation) {
			values[offsetKey] = strconv.AppendInt(nil, min(offsetIn(values, offsetKey), offsetIn(values, key)), 10)
			delete(values, key)
		}
	}
}
