package topicreader

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/topic/scaling"
	"github.com/sluicehq/sluice/internal/topic/topiccopy"
)

// A topic that a link copies again keeps its id, so the journal also names the copy that its positions
// lie in. A topic is read only once they lie in the present one.

const (
	// copyPrefix begins the journal's keys copy/TOPICID, each a topiccopy.Copy.Created.
	copyPrefix = "copy/"
	// skipPrefix begins the keys skip/offset/…, a gap ahead of the position whose records are delivered.
	skipPrefix = "skip/"
	// equalPrefix begins the keys equal/offset/…, an offset below which all copies had the same records.
	equalPrefix = "equal/"
	// movedKey counts the new copies in which records may have other offsets.
	movedKey = "moved"
)

func copyKey(topic kadm.TopicID) string { return fmt.Sprintf("%s%x", copyPrefix, topic[:]) }

func decimal(n int64) []byte { return strconv.AppendInt(nil, n, 10) }

// copyMoves is what must be committed before some topics are read.
type copyMoves struct {
	changes map[string][]byte
	// repeats says which records may be delivered again, or is "".
	repeats string
	// crossed is a warning of crossedCopies, or "".
	crossed string
	// waiting is why some of the topics cannot be read yet.
	waiting error
}

// moved reports whether the changes give the channel another Origin.
func (m copyMoves) moved() bool { return m.changes[movedKey] != nil }

// followCopies plans the moves for the topics that have no slots yet, and removes from topics those that must wait.
func (s *Session) followCopies(ctx context.Context, topics kadm.TopicDetails) (copyMoves, error) {
	moves := copyMoves{changes: map[string][]byte{}}
	var names []string
	for name := range topics {
		if _, tracked := s.slots.Load().byName[topicPartition{name, 0}]; !tracked {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return moves, nil
	}
	histories, err := scaling.DescribeOrigins(ctx, s.client, names)
	if err != nil {
		return moves, err
	}
	s.mu.Lock()
	values := maps.Clone(s.journal.values)
	s.mu.Unlock()
	for _, name := range names {
		t, now := topics[name], histories[name].Copy
		if histories[name].Unknown && len(positionKeys(values, t.ID)) > 0 {
			moves.waiting = scaling.UnknownError(name)
			delete(topics, name)
			continue
		}
		if !now.Replaces(offsetIn(values, copyKey(t.ID))) {
			continue
		}
		positions := relocations(values, t.ID, now)
		starts, err := s.relocate(ctx, t, now, positions)
		if err != nil {
			moves.waiting = err
			delete(topics, name)
			continue
		}
		moves.changes[copyKey(t.ID)] = decimal(now.Created)
		moves.crossed = cmp.Or(moves.crossed, crossedCopies(values, name, t.ID))
		for partition, start := range starts {
			moves.add(values, source{topicPartition{name, partition}, t.ID}, positions[partition], start)
		}
	}
	return moves, nil
}

// positionKeys returns the keys of a topic's positions other than 0, by partition.
func positionKeys(values map[string][]byte, topic kadm.TopicID) map[int32]string {
	keys, prefix := map[int32]string{}, path.Dir(source{id: topic}.offsetKey())+"/"
	for key := range values {
		text, ours := strings.CutPrefix(key, prefix)
		if partition, err := strconv.ParseInt(text, 10, 32); ours && err == nil && offsetIn(values, key) != 0 {
			keys[int32(partition)] = key
		}
	}
	return keys
}

// relocations returns the positions that a topic has in values, as far as they need to be looked at.
func relocations(values map[string][]byte, topic kadm.TopicID, now topiccopy.Copy) map[int32]topiccopy.Relocation {
	all := map[int32]topiccopy.Relocation{}
	for partition, key := range positionKeys(values, topic) {
		p := topiccopy.Position{Offset: offsetIn(values, key), Copy: offsetIn(values, copyKey(topic)), Last: lastIn(values, key).delivered()}
		upgradePosition(&p, values, key)
		if r, needed := now.Relocate(p, partition); needed {
			all[partition] = r
		}
	}
	return all
}

// add notes where reading continues in a partition, after the copyKey of its topic.
func (m *copyMoves) add(values map[string][]byte, from source, r topiccopy.Relocation, start topiccopy.Start) {
	key := from.offsetKey()
	stays := start == topiccopy.Start{Offset: r.Offset} && !r.WentBack()
	if stays && !r.Promoted {
		return
	}
	// Even if the position stays, the sink may know of later offsets.
	m.changes[movedKey] = decimal(offsetIn(values, movedKey) + 1)
	m.changes[epochPrefix+key], m.changes[startsPrefix+key] = nil, nil
	equal := start.Offset
	if r.Promoted {
		equal = min(equal, r.Shift.Equal)
	}
	if values[equalPrefix+key] == nil || equal < offsetIn(values, equalPrefix+key) {
		m.changes[equalPrefix+key] = decimal(equal)
	}
	if stays {
		return
	}
	for other := range values {
		if _, offsetKey, ok := cutBranchKey(other); ok && offsetKey == key {
			m.changes[other] = nil
		}
	}
	m.changes[lastPrefix+key], m.changes[skipPrefix+key] = nil, nil
	m.changes[key], m.changes[reusedKey(key)] = decimal(start.Offset), m.changes[copyKey(from.id)]
	if start.SkipTo > 0 {
		m.changes[skipPrefix+key], _ = json.Marshal([2]int64{start.SkipFrom, start.SkipTo}) // it always encodes
	}
	if start.Repeats {
		m.repeats = fmt.Sprintf("a link has copied topic %s again, and the position %d in partition %d has no exact match there; "+
			"reading resumes at offset %d, so records can repeat", from.topic, r.Offset, from.partition, start.Offset)
	}
}

// noteMoves follows the commit of their changes.
func (s *Session) noteMoves(m copyMoves) {
	if m.repeats != "" {
		s.NoteRepeats(m.repeats)
	} else if m.moved() {
		s.reader.cfg.Log.Info("a link has copied the topic again; continuing at the same records", "topic", s.reader.cfg.Topic)
	}
	if m.crossed != "" {
		s.reader.cfg.Log.Warn(m.crossed)
		s.reader.update(func(stats *Stats) { stats.Skipped = m.crossed })
	}
}

// NoteRepeats warns, in the log and in health, of records that may be delivered again.
func (s *Session) NoteRepeats(why string) {
	s.reader.cfg.Log.Warn(why)
	s.reader.update(func(stats *Stats) { stats.Skipped = why })
}

// errMoved ends a Session, as its Origin must not change.
var errMoved = errors.New("a link has copied a topic again; continuing at its new offsets")

// commitMoves is for a Session that runs.
func (s *Session) commitMoves(m copyMoves) error {
	if len(m.changes) == 0 {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.writeInTime(m.changes); err != nil {
		return err
	}
	s.noteMoves(m)
	if m.moved() {
		s.end(errMoved)
		return errMoved
	}
	return nil
}

func skipIn(values map[string][]byte, offsetKey string) gap {
	var offsets [2]int64
	_ = json.Unmarshal(values[skipPrefix+offsetKey], &offsets) // it is mostly missing
	return gap{offsets[0], offsets[1]}
}

// passes reports whether r is not for the sink: a marker, or a record that it got from an earlier copy.
func (s *Session) passes(r *kgo.Record) (yes bool) {
	if yes = r.Attrs.IsControl(); !yes && s.skipping.Load() {
		s.progress.change(s.slots.Load().of(r), func(o *offsets) { yes = o.skip.from <= r.Offset && r.Offset < o.skip.to })
	}
	return yes
}

// Floor returns an offset of a slot at or before the record that had offset in an earlier Origin.
func (s *Session) Floor(slot int32, offset int64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if key := equalPrefix + s.offsetKey(slot); s.journal.values[key] != nil {
		return min(offset, offsetIn(s.journal.values, key))
	}
	return offset
}

// relocate returns where the positions of an earlier copy of t lie in the present one.
func (s *Session) relocate(ctx context.Context, t kadm.TopicDetail, now topiccopy.Copy, positions map[int32]topiccopy.Relocation) (map[int32]topiccopy.Start, error) {
	if len(positions) == 0 {
		return nil, nil
	}
	failed := func(err error) error {
		return fmt.Errorf("find the channel's position in the new copy of topic %s: %w", t.Topic, err)
	}
	client, err := s.reader.scanner()
	if err != nil {
		return nil, failed(err)
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	firsts, firstsErr := admin.ListStartOffsets(ctx, t.Topic)
	stable, stableErr := admin.ListCommittedOffsets(ctx, t.Topic)
	ends, endsErr := admin.ListEndOffsets(ctx, t.Topic)
	if err := cmp.Or(firstsErr, stableErr, endsErr, firsts.Error(), stable.Error(), ends.Error()); err != nil {
		return nil, failed(err)
	}
	for partition := range t.Partitions {
		needs, decided := positions[partition].Needs(), stable[t.Topic][partition].Offset
		if err := now.Await(t.Topic, partition, decided, needs); err != nil {
			return nil, err
		}
	}
	deadline, _ := ctx.Deadline()
	searchUntil := time.Now().Add(time.Until(deadline) / 2)
	starts := map[int32]topiccopy.Start{}
	for partition, r := range positions {
		p, exists := t.Partitions[partition]
		if !exists {
			if !r.Presumed { // if it is added, it has other records
				starts[partition] = topiccopy.Start{}
			}
			continue
		}
		log := partitionLog{source{topicPartition{t.Topic, partition}, t.ID}, client.Broker(int(p.Leader))}
		start, end := firsts[t.Topic][partition].Offset, ends[t.Topic][partition].Offset
		outcome, err := r.Decide(copiedLog{ctx, log, admin, start, stable[t.Topic][partition].Offset, searchUntil}, start, end)
		if err != nil {
			return nil, failed(err)
		}
		starts[partition] = outcome.Start
	}
	return starts, nil
}

// copiedLog is the topiccopy.Log of one call of relocate. It sees only committed records.
type copiedLog struct {
	ctx   context.Context
	log   partitionLog
	admin *kadm.Client
	start int64
	// stable is the last stable offset. A scan ends there without an error.
	stable int64
	// searchUntil keeps a long search from failing every attempt.
	searchUntil time.Time
}

func (l copiedLog) LastBefore(end int64) (*kgo.Record, error) {
	records, err := l.log.last(l.ctx, l.start, end)
	if len(records) == 0 {
		return nil, err
	}
	return records[len(records)-1], err
}

func (l copiedLog) Search(from, end int64, visit func(*kgo.Record) bool) error {
	if time.Now().After(l.searchUntil) {
		return nil
	}
	return l.log.scan(l.ctx, from, end, func(r *kgo.Record) bool { return visit(r) && time.Now().Before(l.searchUntil) })
}

func (l copiedLog) EpochEnd(epoch int32) (int64, error) {
	var asked kadm.OffsetForLeaderEpochRequest
	asked.Add(l.log.topic, l.log.partition, epoch)
	answers, err := l.admin.OffsetForLeaderEpoch(l.ctx, asked)
	answer, ok := answers[l.log.topic][l.log.partition]
	if err = cmp.Or(err, answer.Err); err != nil || !ok || answer.LeaderEpoch != epoch {
		return -1, err
	}
	return answer.EndOffset, nil
}

func (l copiedLog) Anchored(a topiccopy.Anchor, end int64) (int64, error) {
	end = min(end, l.stable) // a position beyond would skip the records of an open transaction that commits
	found, err := l.LastBefore(end)
	if !a.Is(found) {
		return -1, err
	}
	return end, err
}
