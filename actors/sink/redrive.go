package sink

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/topicreader"
	"github.com/sluicehq/sluice/actors/sink/internal/rewrite"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/persistence/record"
)

// Redrive is for sluice. It has a sink behind a topic channel deliver letters, and returns when they
// are committed, and in a lake published. After an error any may have been, and a lake knows which.
// letters must not be changed afterwards.
func (m *Member) Redrive(ctx context.Context, letters []deadletter.Letter) ([]deadletter.Outcome, error) {
	inbox := m.inbox.Load()
	if inbox == nil {
		return nil, fmt.Errorf("sink %s has not started", m.Name)
	}
	return inbox.redrive(ctx, letters)
}

// redriveInbox takes letters from any goroutine to one run of a sink.
type redriveInbox struct {
	session *topicreader.Session
	lake    lakeSink // nil for another sink
	batches chan *redriveBatch
	wake    atomic.Pointer[context.CancelFunc] // ends the run's wait for records
}

func (in *redriveInbox) redrive(ctx context.Context, letters []deadletter.Letter) ([]deadletter.Outcome, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(in.session.Context(), func() { cancel(context.Cause(in.session.Context())) })()

	// A lake takes no letter of a record that it may yet read from the topic: one past the
	// committed position, or among those of an upload that can still be lost.
	committed := in.session.Committed()
	if err := in.awaitPublished(ctx); err != nil {
		return nil, err
	}
	b := newRedriveBatch(ctx, letters, recordIDs(letters, in.session.HasPoll), func(id recordID) bool {
		position, read := committed[id.partition]
		return in.lake == nil || !read || id.offset < position
	})
	if task.Send(ctx, in.batches, b) != nil {
		return nil, context.Cause(ctx)
	}
	if wake := in.wake.Load(); wake != nil {
		(*wake)()
	}
	if task.Wait(ctx, b.committed) != nil {
		return nil, context.Cause(ctx)
	}
	if err := in.awaitPublished(ctx); err != nil {
		return nil, err
	}
	return b.result(), nil
}

const publishPoll = 20 * time.Millisecond

// awaitPublished waits for the files that are committed now.
func (in *redriveInbox) awaitPublished(ctx context.Context) error {
	if in.lake == nil {
		return nil
	}
	var files map[string]bool // nil in the first round
	for {
		state := in.session.StateOf(func(key string) bool { return files == nil || files[key] || rewrite.IsLost(key) })
		if rewrite.AnyLost(state) {
			return errLostFiles
		}
		if files = in.lake.UnpublishedFiles(state); len(files) == 0 {
			return nil
		}
		if !backoff.Sleep(ctx, publishPoll) {
			return fmt.Errorf("wait for committed files to be published: %w", context.Cause(ctx))
		}
	}
}

// await runs a wait for records, and ends it when there are letters.
func (in *redriveInbox) await(ctx context.Context, wait func(context.Context)) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	in.wake.Store(&cancel)
	if len(in.batches) == 0 {
		wait(ctx)
	}
}

// redriveTurn is how long a batch of letters may keep the topic's records waiting.
const redriveTurn = 10 * time.Second

// redriveBatch is dead letters on their way through a sink behind a topic channel. It belongs to
// the run from when it is submitted until committed is closed.
type redriveBatch struct {
	ctx       context.Context // of the caller
	letters   []deadletter.Letter
	ids       []recordID
	outcomes  []deadletter.Outcome
	chosen    map[recordID]int // the letter that stands for its copies
	committed chan struct{}

	waiting  []int // letters to offer, by partition
	inFlight int   // of waiting
	until    time.Time
}

// newRedriveBatch offers one letter of each record that is ready: the one that was edited last.
func newRedriveBatch(ctx context.Context, letters []deadletter.Letter, ids []recordID, ready func(recordID) bool) *redriveBatch {
	b := &redriveBatch{
		ctx: ctx, letters: letters, ids: ids, outcomes: make([]deadletter.Outcome, len(letters)),
		chosen: map[recordID]int{}, committed: make(chan struct{}),
	}
	for i, id := range ids {
		if other, seen := b.chosen[id]; !seen || letters[i].Edited.After(letters[other].Edited) {
			b.chosen[id] = i
		}
	}
	for i, id := range ids {
		if b.chosen[id] == i && ready(id) {
			b.waiting = append(b.waiting, i)
		}
	}
	slices.SortStableFunc(b.waiting, func(i, j int) int { return cmp.Compare(ids[i].partition, ids[j].partition) })
	return b
}

// begin leaves out the records that the lake already has.
func (b *redriveBatch) begin(now time.Time, inLake func(recordID) bool) {
	b.until = now.Add(redriveTurn)
	b.waiting = slices.DeleteFunc(b.waiting, func(i int) bool {
		if inLake(b.ids[i]) {
			b.outcomes[i].Status = deadletter.Duplicate
		}
		return b.outcomes[i].Status == deadletter.Duplicate
	})
}

// over reports whether only the commit is left to do.
func (b *redriveBatch) over(now time.Time) bool {
	return b.inFlight == 0 && (len(b.waiting) == 0 || now.After(b.until) || b.ctx.Err() != nil)
}

// take returns the next letters of one partition. marked adds the header by which a destination
// can drop repeats.
func (b *redriveBatch) take(limit int, marked bool) *channel.Lease {
	first := b.ids[b.waiting[0]]
	l := &channel.Lease{First: record.Offset(first.offset), Origin: rewrite.LettersOrigin + first.partition}
	// A path takes the time of reading if a record has no valid one.
	read := b.letters[b.waiting[0]].Time
	slab := record.NewSlab(0)
	defer slab.Release()
	slab.SetTime(read.UnixMilli())
	for n, i := range b.waiting[:min(limit, len(b.waiting))] {
		letter := &b.letters[i]
		if b.ids[i].partition != first.partition || letter.Time.Unix()/60 != read.Unix()/60 {
			break
		}
		slab.Append(letter.Body)
		for _, key := range slices.Sorted(maps.Keys(letter.Headers)) {
			slab.SetHeader(n, key, letter.Header(key))
		}
		if marked {
			slab.SetHeader(n, deadletter.RedriveHeader, letter.RedriveMark())
		}
		slab.Retain()
		l.Views = append(l.Views, record.View{Slab: slab, First: n, Count: 1})
		l.Places = append(l.Places, record.Offset(b.ids[i].offset))
		l.Records++
		l.Bytes += len(letter.Body)
	}
	b.inFlight = l.Records
	return l
}

// failed notes that the sink has made a dead letter of event n of the last take.
func (b *redriveBatch) failed(n int, again *deadletter.Letter) {
	b.outcomes[b.waiting[n]] = deadletter.Outcome{Status: deadletter.Failed, Code: again.Code, Reason: again.Reason}
}

// rollBack ends the last take, of which nothing counts.
func (b *redriveBatch) rollBack() {
	for _, i := range b.waiting[:b.inFlight] {
		b.outcomes[i] = deadletter.Outcome{}
	}
	b.inFlight = 0
}

// delivered ends the last take, and returns its records that have not failed.
func (b *redriveBatch) delivered() (ids []recordID) {
	for _, i := range b.waiting[:b.inFlight] {
		if b.outcomes[i].Status == deadletter.Pending {
			b.outcomes[i].Status = deadletter.Delivered
			ids = append(ids, b.ids[i])
		}
	}
	b.waiting, b.inFlight = b.waiting[b.inFlight:], 0
	return ids
}

// result has an outcome for each letter.
func (b *redriveBatch) result() []deadletter.Outcome {
	for i, id := range b.ids {
		if chosen := b.chosen[id]; chosen != i && b.outcomes[chosen].Status != deadletter.Pending {
			b.outcomes[i].Status = deadletter.Duplicate
		}
	}
	return b.outcomes
}
