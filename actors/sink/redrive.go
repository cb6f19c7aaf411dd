package sink

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/internal/topicreader"
	"github.com/sluicehq/sluice/actors/sink/internal/rewrite"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/deadletter"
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
