package channel

import (
	"encoding/binary"
	"fmt"
	"maps"

	"github.com/sluicehq/sluice/persistence"
)

func (a *Actor) inspect() Snapshot {
	a.findOldest()
	s := a.withOutside(a.counts())
	s.BySink = map[string]int64{}
	maps.Copy(s.BySink, a.count.BySink)
	return s
}

// publish follows each message, so that Ref.Published need not wait for the actor.
func (a *Actor) publish() {
	if a.queue == nil { // its start has failed
		return
	}
	a.sinceOldest++
	if a.sinceOldest*takenPerMessage >= len(a.out) {
		a.findOldest()
	}
	a.inbox.publish(a.counts())
}

// takenPerMessage bounds the average cost of findOldest, which visits every batch that is taken and
// not committed. A sink that writes files may have thousands.
const takenPerMessage = 4

func (a *Actor) findOldest() { a.count.Oldest, a.sinceOldest = a.queue.OldestTime(), 0 }

// Published is Inspect, without BySink, for a channel that is busy or down: the counts after the last
// message that it has handled, and what sources have put since. It is false until a channel with a log
// has read that for the first time.
func (r Ref) Published() (Snapshot, bool) {
	s, published := r.spec.inbox.counts()
	if !published {
		s.Capacity = r.Capacity()
	}
	return r.spec.withOutside(s), published || r.spec.Log == nil
}

// counts are those that only the actor knows. It allocates nothing.
func (a *Actor) counts() Snapshot {
	s := a.count
	s.BySink = nil
	s.Held = int64(a.queue.Held())
	s.Size = s.Held - int64(a.goneRecords)
	if a.Log != nil {
		s.NextOffset, s.DeadTotal = int64(a.queue.Next()), int64(a.dead)
	}
	s.Capacity, s.ByteCapacity = a.Capacity, a.ByteCapacity
	s.Bytes, s.MemoryBytes = int64(a.bytes), int64(a.memory)
	s.Waiting = len(a.waiting)
	if s.Waiting > 0 {
		s.Full = a.waiting[0].since
	}
	return s
}

// withOutside adds what the channel holds in a topic or a Java class. Any goroutine may call it.
func (spec *Spec) withOutside(s Snapshot) Snapshot {
	if spec.topic != nil {
		return topicSnapshot(spec.topic.Stats())
	}
	if spec.Remote != nil && spec.Remote.own != nil {
		// What was not put here was put before, or by another instance.
		s.Held += spec.Remote.own.left.events()
		s.Carried = s.Held + s.Delivered + s.Dead - s.Put
	}
	if j := spec.java(); j != nil {
		inside := j.held()
		s.Held, s.Size = s.Held+inside, s.Size+inside
		s.PutAttempt = s.Put                              // without what was taken from the class
		s.Carried = s.Held + s.Delivered + s.Dead - s.Put // negative if the class has dropped events
	}
	return s
}

// deadCount is how many records of a durable channel have ever become dead letters. It is
// written with the cursor, so after a crash it tells them from delivered records.
type deadCount int64

func deadKey(s *Spec) []byte { return s.key("dead") }

func loadDeadCount(s *Spec) (deadCount, error) {
	value, _, err := s.disk.Get(deadKey(s))
	if err != nil {
		return 0, fmt.Errorf("read the dead-letter count of channel %s: %w", s.Name, err)
	}
	n, _ := binary.Uvarint(value) // 0 without the key
	return deadCount(n), nil
}

// add counts records, and makes the new count a part of w.
func (d *deadCount) add(s *Spec, records int, w *persistence.Write) {
	if records > 0 {
		*d += deadCount(records)
		w.Sets = append(w.Sets, persistence.KV{Key: deadKey(s), Value: binary.AppendUvarint(nil, uint64(*d))})
	}
}
