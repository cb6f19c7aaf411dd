package sink

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/topicreader"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/landed"
	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/persistence/record"
)

// lakeSink is a sink that has each record of a topic channel once.
type lakeSink interface {
	// UnpublishedFiles returns the keys of the committed files in state that readers cannot
	// see yet. Any goroutine may call it.
	UnpublishedFiles(state api.State) map[string]bool
	// Skipped returns the places, since the last call, that were read again and left as they were.
	Skipped() []record.Offset
}

// letterSupply is a topicSupply that also offers redriven dead letters, ahead of the topic's
// records. While letters are taken and not delivered, nothing else is.
//
// For a lake it commits which records are written, together with their files. So all copies of a
// letter but one are dropped, whichever node or run wrote them.
type letterSupply struct {
	*topicSupply
	inbox *redriveInbox
	batch *redriveBatch // being delivered, or nil

	landed *landed.Set // nil unless the sink is a lake

	// Of the last take:
	views        []record.View   // which hold no references
	dead         []record.Offset // the places of its dead letters
	unidentified bool            // the sink made a letter of an event of its own
}

// start follows the making of the sink, which may have replaced the session.
func (t *letterSupply) start(sink api.Sink) (err error) {
	t.inbox = &redriveInbox{session: t.session, batches: make(chan *redriveBatch, 1)}
	if lake, ok := sink.(lakeSink); ok {
		t.inbox.lake = lake
		t.landed, err = landed.Load(t.session.State())
	}
	return err
}

func (t *letterSupply) Take(limit int) (l *channel.Lease, err error) {
	if t.batch == nil && len(t.inbox.batches) > 0 {
		t.batch = <-t.inbox.batches
		t.batch.begin(time.Now(), func(id recordID) bool { return t.landed != nil && t.landed.Has(id.partition, id.offset) })
	}
	switch {
	case t.batch == nil:
		l, err = t.topicSupply.Take(limit)
	case !t.out && len(t.passed) == 0 && !t.redriving() && !t.batch.over(time.Now()):
		l = t.batch.take(limit, t.landed == nil)
	}
	if l != nil {
		t.views = append(t.views[:0], l.Views...)
		t.dead, t.unidentified = t.dead[:0], false
	}
	return l, err
}

// TakeFull lets no letters wait.
func (t *letterSupply) TakeFull(limit int) (*channel.Lease, error) {
	if t.batch == nil && len(t.inbox.batches) == 0 && !t.out && !t.session.Full(limit) {
		return nil, nil
	}
	return t.Take(limit)
}

// TakeExtended first polls for the records that were fetched since the last take.
func (t *letterSupply) TakeExtended(limit int) (*channel.Lease, error) {
	if t.batch == nil && !t.out {
		t.session.Full(limit)
	}
	return t.Take(limit)
}

func (t *letterSupply) Linger(ctx context.Context, records int, wait time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	if t.batch == nil {
		t.inbox.await(ctx, func(ctx context.Context) { t.session.Gather(ctx, records) })
	}
}

// redriving reports whether letters are taken and not delivered.
func (t *letterSupply) redriving() bool { return t.batch != nil && t.batch.inFlight > 0 }

func (t *letterSupply) Await(ctx context.Context) error {
	if t.batch == nil {
		t.inbox.await(ctx, t.session.Await)
	}
	return ctx.Err()
}

func (t *letterSupply) Rollback(l *channel.Lease) {
	if t.landed != nil {
		t.inbox.lake.Skipped() // they come again
	}
	if t.batch != nil {
		t.batch.rollBack()
	}
	t.topicSupply.Rollback(l)
}

// identify notes a dead letter of event i of the last take, and gives it its Record.
func (t *letterSupply) identify(l *deadletter.Letter, slab *record.Slab, i int) {
	view := sort.Search(len(t.views), func(n int) bool { return t.views[n].First+t.views[n].Count > i })
	if view == len(t.views) || t.views[view].Slab != slab {
		t.unidentified = true
		return
	}
	if t.redriving() {
		t.batch.failed(i, l)
		return
	}
	place := t.taken.Places[view] + record.Offset(i-t.views[view].First)
	slot, offset := topicreader.Locate(place)
	l.Record = t.session.Poll() + pollSeparator + recordID{t.session.PartitionID(slot), offset}.String()
	t.dead = append(t.dead, place)
}

// returnsLetters reports whether the dead letters of the last take go back to whoever redrove
// them, and not to the sink's queue. It works on nil.
func (t *letterSupply) returnsLetters() bool { return t != nil && t.redriving() && !t.unidentified }

func (t *letterSupply) delivered(l *channel.Lease, pending *uncommitted) {
	if !t.redriving() {
		t.topicSupply.delivered(l, pending)
		if t.landed != nil {
			t.noteLanded(l)
		}
		return
	}
	pending.add(l)
	for _, id := range t.batch.delivered() {
		if t.landed != nil && !t.unidentified {
			t.landed.Add(id.partition, id.offset, id.offset+1)
		}
	}
}

// noteLanded notes the records of a batch of the topic, and transaction markers, which must not cost
// a range each. Any other gap may have had a record, of which a failed run's letter is all that is left.
func (t *letterSupply) noteLanded(l *channel.Lease) {
	skipped := t.inbox.lake.Skipped()
	partition, ofSlot := "", int32(-1)
	for n, view := range t.views {
		slot, first := topicreader.Locate(l.Places[n])
		if slot != ofSlot {
			partition, ofSlot = t.session.PartitionID(slot), slot
		}
		end := first + int64(view.Count)
		first -= t.session.MarkersBefore(slot, first)
		if t.unidentified {
			continue
		}
		for len(skipped) > 0 && skipped[0] >= l.Places[n] && skipped[0] < l.Places[n]+record.Offset(view.Count) {
			_, offset := topicreader.Locate(skipped[0])
			t.landed.Add(partition, first, offset)
			first, skipped = offset+1, skipped[1:]
		}
		t.landed.Add(partition, first, end)
	}
	for _, place := range t.dead {
		slot, offset := topicreader.Locate(place)
		t.landed.Remove(t.session.PartitionID(slot), offset, offset+1)
	}
}

// landedChanges is what the next commit adds to the sink's state. It works on nil.
func (t *letterSupply) landedChanges() api.State {
	if t == nil || t.landed == nil {
		return nil
	}
	return t.landed.Changes()
}

func (t *letterSupply) commit(asker *ask.Asker, p uncommitted, state api.State) error {
	if p.landed != nil {
		maps.Copy(p.landed, state)
		state = p.landed
	}
	return t.topicSupply.commit(asker, p, state)
}

// commitRedrive commits at once when a batch of letters is over, whatever the rolling rules say.
func (o *outlet) commitRedrive() {
	if t := o.topic; t != nil && t.batch != nil && t.batch.over(time.Now()) {
		p := o.cut()
		p.redriven, t.batch = t.batch, nil
		o.commits <- p
	}
}

// recordID is what the copies of a dead letter have in common, and letters of different records never.
type recordID struct {
	partition string // see topicreader.Session.PartitionID
	offset    int64
}

// unknownPartition has hashes for offsets.
const unknownPartition = "unknown"

// pollSeparator stands between the poll and the recordID in the Record of a letter.
const pollSeparator = ":"

func (r recordID) String() string { return r.partition + "/" + strconv.FormatInt(r.offset, 10) }

func recordIDs(letters []deadletter.Letter, hasPoll func(string) bool) []recordID {
	ids := make([]recordID, len(letters))
	for i := range letters {
		ids[i] = recordIDOf(&letters[i], hasPoll)
	}
	return ids
}

// recordIDOf goes by the content of a letter whose poll a rollback has undone, or whose optional
// Record is missing. Its headers alone could name a record of a deleted topic, or of another cluster.
func recordIDOf(l *deadletter.Letter, hasPoll func(string) bool) recordID {
	poll, id, _ := strings.Cut(l.Record, pollSeparator)
	if at := strings.LastIndexByte(id, '/'); at > 0 && hasPoll(poll) {
		if offset, err := strconv.ParseUint(id[at+1:], 10, 62); err == nil {
			return recordID{id[:at], int64(offset)}
		}
	}
	identity := []byte(l.ID)
	if l.Headers["partition"] != "" && l.Headers["offset"] != "" {
		identity = fmt.Appendf(nil, "%q %q %q %q %q %s",
			l.Header("topic"), l.Header("partition"), l.Header("offset"), l.Header("timestamp"), l.Header("key"), l.Body)
	}
	sum := sha256.Sum256(identity)
	return recordID{unknownPartition, int64(binary.BigEndian.Uint64(sum[:]) >> 2)}
}
