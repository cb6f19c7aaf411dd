package topicreader

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/topic/scaling"
)

// addedKey is the journal's key that lists when each partition of a topic that was read had been added.
func addedKey(topic kadm.TopicID) string { return fmt.Sprintf("added/%x", topic[:]) }

// admitted is which partitions of a topic are fetched. The others wait until the sink has got the
// earlier records of their keys. They need not wait for a commit: that covers all partitions at once.
type admitted struct {
	count int32  // the first so many
	until string // what the others wait for, as last logged
}

// admit starts to fetch the partitions of topics that may be read by now. Only open and then the watcher call it.
func (s *Session) admit(ctx context.Context, topics kadm.TopicDetails) error {
	waiting := slices.DeleteFunc(topics.Names(), func(name string) bool { return int(s.admitted[name].count) >= len(topics[name].Partitions) })
	if len(waiting) == 0 {
		return nil
	}
	histories, err := scaling.Describe(ctx, s.client, waiting)
	if err != nil {
		return err
	}
	slots, read := s.slots.Load(), s.progress.position(func(o *offsets) int64 { return o.read })
	start, changes := Position{}, map[string][]byte{}
	var reused error
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range waiting {
		t, was := topics[name], s.admitted[name]
		now := admitted{count: int32(len(t.Partitions))}
		if h, ok := histories[name]; ok {
			count, until := h.Readable(func(p int32) int64 { return read[slots.byName[topicPartition{name, p}]] })
			if count < now.count {
				now = admitted{max(count, was.count), until}
			}
			noted, restart := noteAdded(s.journal.values, t.ID, h, now.count)
			if maps.Copy(changes, noted); restart {
				reused = regrownError(name)
			}
		}
		for p := was.count; p < now.count; p++ {
			slot := slots.byName[topicPartition{name, p}]
			start[slot] = read[slot]
			s.progress.change(slot, func(o *offsets) { o.incarnation = histories[name].Incarnation(p) })
		}
		if s.admitted[name] = now; now != was && now.until != "" {
			s.reader.cfg.Log.Info("new partitions wait, to keep each key in order", "topic", name, "from", now.count, "until", now.until)
		}
	}
	if len(changes) > 0 {
		if err := s.writeInTime(changes); err != nil {
			return err
		}
	}
	if reused != nil {
		s.end(reused)
		return reused
	}
	for slot, id := range partitionIDs(s.journal.values, slots.sources) {
		s.progress.change(slot, func(o *offsets) { o.partitionID = id })
	}
	for slot := range start {
		values, key := s.journal.values, s.offsetKey(slot)
		s.progress.change(slot, func(o *offsets) {
			o.fetched = true
			o.epoch, o.last, o.skip = epochIn(values, key), lastIn(values, key), skipIn(values, key)
			o.copied = offsetIn(values, copyKey(slots.sources[slot].id))
			if o.copied != 0 {
				s.replaceable.Store(true)
			}
			if o.skip.to > o.read {
				s.skipping.Store(true)
			}
		})
	}
	s.consumer.AddConsumePartitions(slots.offsets(start))
	return nil
}

func regrownError(topic string) error {
	return fmt.Errorf("topic %s has shrunk and grown again; reading its new partitions from their start", topic)
}

// checkRegrown ends the Session if a partition that it fetches was removed and added again, or copied
// again by a link, which the client does not notice. The next Session moves the position.
func (s *Session) checkRegrown(histories map[string]scaling.History) {
	for slot, from := range s.slots.Load().sources {
		h := histories[from.topic]
		if h.Ordered {
			s.replaceable.Store(true)
		}
		s.progress.change(slot, func(o *offsets) {
			if o.incarnation.ReplacedBy(h.Incarnation(from.partition)) {
				s.end(regrownError(from.topic))
			}
			if from.partition == 0 && o.fetched && h.Copy.Replaces(o.copied) {
				s.end(fmt.Errorf("a link has copied topic %s again; finding the position in the new copy", from.topic))
			}
		})
	}
}

// checkPolled is checkRegrown before fetched records are delivered. Without an answer it ends the Session
// if they are of a link's copy, as they may lie past unread ones. Otherwise the watcher's check follows, which may repeat them.
func (s *Session) checkPolled(fetches kgo.Fetches) {
	var topics []string
	fetches.EachTopic(func(t kgo.FetchTopic) { topics = append(topics, t.Topic) })
	ctx, cancel := context.WithTimeout(s.ctx, watchTimeout)
	defer cancel()
	histories, err := scaling.Describe(ctx, s.client, topics)
	s.checkRegrown(histories)
	for _, topic := range topics {
		if err == nil && !histories[topic].Unknown {
			continue
		}
		s.progress.change(s.slots.Load().byName[topicPartition{topic, 0}], func(o *offsets) {
			if o.copied != 0 {
				s.end(cmp.Or(err, scaling.UnknownError(topic)))
			}
		})
	}
}

// removed reports whether a shrink has taken a partition that the metadata lacks. That may only be out of date.
func (s *Session) removed(ctx context.Context, from source) bool {
	histories, _ := scaling.Describe(ctx, s.client, []string{from.topic}) // the watcher asks again
	return histories[from.topic].Ordered && histories[from.topic].Partitions <= from.partition
}

// noteAdded returns the changes to the journal before the first count partitions of a topic are read.
// restart says that they drop a position in a partition that is gone, and whose number is used again.
func noteAdded(values map[string][]byte, topic kadm.TopicID, h scaling.History, count int32) (changes map[string][]byte, restart bool) {
	key := addedKey(topic)
	known := []int64{0}                     // the first partition never goes
	_ = json.Unmarshal(values[key], &known) // it may be missing
	added, changes := slices.Clone(known), map[string][]byte{}
	for p := range min(count, h.Partitions) {
		switch at := h.AddedMs(p); {
		case int(p) == len(added):
			added = append(added, at)
		case at != 0 && at != added[p]:
			added[p], restart = at, true
			offsetKey := source{topicPartition{partition: p}, topic}.offsetKey()
			changes[offsetKey] = []byte("0")
			if values[skipPrefix+offsetKey] != nil {
				changes[skipPrefix+offsetKey] = nil
			}
		}
	}
	if !slices.Equal(added, known) {
		changes[key], _ = json.Marshal(added) // it always encodes
	}
	return changes, restart
}
