package topicreader

import (
	"context"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/internal/topic/offsetgap/gapquery"
)

// Compaction keeps the tombstones from the offsets of the channel's group on. It removes them all the
// same once those offsets have expired or were deleted, and the channel then says so.

// cleanedPrefix begins the journal's keys with an offset below which removed tombstones are no news.
const cleanedPrefix = "cleaned/"

// tombstoneCheck is how far a partition is known to have lost no tombstone that the channel needs.
type tombstoneCheck struct {
	to int64
	// unread says that the channel had delivered nothing of the topic, and the first check is yet to
	// come. Tombstones that are gone by then took their keys with them.
	unread bool
}

// step returns whether the journal must note cleanedEnd, and whether the channel may have missed tombstones.
func (c tombstoneCheck) step(cleanedEnd, known int64) (note, missed bool) {
	note = cleanedEnd > max(c.to, known)
	return note, note && !c.unread
}

// noteUnread marks the partitions of those topics in which each position is at the log's start.
func (s *Session) noteUnread(sources map[int32]source, position Position, starts kadm.ListedOffsets) {
	begun := map[string]bool{}
	for slot, from := range sources {
		start, _ := starts.Lookup(from.topic, from.partition)
		begun[from.topic] = begun[from.topic] || position[slot] > max(start.Offset, 0)
	}
	if s.tombstones == nil {
		s.tombstones = map[int32]tombstoneCheck{}
	}
	for slot, from := range sources {
		s.tombstones[slot] = tombstoneCheck{to: position[slot], unread: !begun[from.topic]}
	}
}

// checkTombstones reports those that were removed before the channel had read them. done must be
// at least what the group has, or tombstones that were removed after their delivery would count.
func (s *Session) checkTombstones(ctx context.Context, done Position) {
	sources, ends := s.slots.Load().sources, s.progress.position(func(o *offsets) int64 { return max(o.end, o.read) })
	var behind kadm.Offsets
	for slot, check := range s.tombstones {
		if check.unread || check.to < ends[slot] {
			behind.AddOffset(sources[slot].topic, sources[slot].partition, check.to, -1)
		}
	}
	cleanedEnds := gapquery.CleanedEnds(ctx, s.client, behind)

	s.mu.Lock()
	defer s.mu.Unlock()
	changes := map[string][]byte{}
	for slot, check := range s.tombstones {
		from := sources[slot]
		cleanedEnd, answered := cleanedEnds.Lookup(from.topic, from.partition)
		if !answered {
			continue
		}
		key := cleanedPrefix + from.key()
		known, _ := strconv.ParseInt(string(s.journal.values[key]), 10, 64) // it may be missing
		note, missed := check.step(cleanedEnd.At, known)
		if note {
			changes[key] = strconv.AppendInt(nil, cleanedEnd.At, 10)
		}
		if missed {
			s.reader.noteCleaned(from, check.to, cleanedEnd.At)
		}
		s.tombstones[slot] = tombstoneCheck{to: max(check.to, done[slot])}
	}
	if len(changes) > 0 {
		_ = s.writeInTime(changes) // a failure ends the Session, with its cause
	}
}

// noteCleaned reports offsets in which compaction has removed tombstones before they were delivered.
func (r *Reader) noteCleaned(in source, from, to int64) {
	advice := fmt.Sprintf("deleted keys may remain in the sink's destination; undeploy the topology, empty the destination and delete the topic %s to write it again", r.cfg.StateTopic)
	r.cfg.Log.Error("compaction may have removed tombstones before they were delivered; "+advice,
		"topic", in.topic, "partition", in.partition, "from", from, "to", to)
	r.update(func(s *Stats) {
		s.Skipped = fmt.Sprintf("compaction may have removed tombstones at offsets %d to %d of partition %d of topic %s before they were delivered; %s",
			from, to-1, in.partition, in.topic, advice)
	})
}
