package sink

import (
	"context"
	"errors"
	"maps"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/topicreader"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/rewrite"
	"github.com/sluicehq/sluice/internal/ask"
)

// topicSupply is the supply of a channel of type topic. A run has one session, and ends
// with it.
type topicSupply struct {
	reader *topicreader.Reader
	taker  *channel.Taker          // only tells when the channel's actor stops
	end    context.CancelCauseFunc // the run

	session *topicreader.Session // nil until state has succeeded
	unwatch func() bool
	taken   channel.Lease

	// A Java sink takes again before it has delivered. The session then advances ahead of it.
	out    bool                   // the last batch is neither delivered nor passed
	passed []topicreader.Position // after each such batch, oldest first
	behind topicreader.Position   // before the first of them
}

// errRewind ends a run whose session has advanced past records that are to be offered again.
var errRewind = errors.New("reading the topic again from the last commit")

// errLostFiles ends a run, so that the next one moves the position back.
var errLostFiles = errors.New("reading the records of expired or conflicting uploads from the topic again")

func (t *topicSupply) state(ctx context.Context) (api.State, error) {
	if t.session == nil {
		session, err := t.open(ctx)
		if err != nil {
			return nil, err
		}
		t.session = session
		t.unwatch = context.AfterFunc(session.Context(), func() { t.end(context.Cause(session.Context())) })
	}
	return t.session.State(), nil
}

// open begins a session, at an earlier position if the sink has lost files.
func (t *topicSupply) open(ctx context.Context) (*topicreader.Session, error) {
	session, err := t.reader.Open(ctx, t.Alive())
	if err != nil {
		return nil, err
	}
	at := session.Position()
	changes, to, err := rewindLost(session, at)
	if err == nil && len(changes) > 0 {
		var again int64 // these count as delivered when they have been read once more
		for partition, offset := range to {
			again += max(0, at[partition]-offset)
		}
		err = session.Commit(topicreader.Commit{Position: to, State: changes, Delivered: -int(min(again, t.reader.Stats().Delivered))})
	}
	if err == nil && len(to) == 0 {
		return session, nil
	}
	if session.Close(); err != nil {
		return nil, err
	}
	return t.reader.Open(ctx, t.Alive())
}

// rewindLost returns what to commit if the sink has lost files.
func rewindLost(session *topicreader.Session, at topicreader.Position) (api.State, topicreader.Position, error) {
	state := session.State()
	changes, err := rewrite.ForgetLost(state, session.PartitionKey)
	if err != nil {
		return nil, nil, err
	}
	planned, to := rewrite.RewindCopied(state, session.Origin(), at, session.Floor)
	if planned == nil {
		if rewrite.Outdated(state, session.Origin(), at) {
			session.NoteRepeats("a link has copied the topic again while the records of a lost upload were written again, so records can repeat")
		}
		planned, to, err = rewrite.Rewind(state, session.Origin(), at)
	} else {
		session.NoteRepeats("an upload with records of an earlier copy of the topic was lost; reading resumes before them, so records can repeat")
	}
	maps.Copy(changes, planned)
	return changes, to, err
}

func (t *topicSupply) Take(limit int) (*channel.Lease, error) {
	if t.out {
		if len(t.passed) == 0 {
			t.behind = t.session.Position()
		}
		t.session.Advance()
		t.out, t.passed = false, append(t.passed, t.session.Position())
	}
	b := topicreader.Batch{Places: t.taken.Places[:0]}
	if t.session.Peek(&b, limit); b.Records == 0 {
		return nil, nil
	}
	t.taken = channel.Lease{First: b.Places[0], Records: b.Records, Bytes: b.Bytes, Views: b.Views, Places: b.Places, Origin: t.session.Origin(), Cut: b.Records < limit && t.session.More()}
	t.out = true
	return &t.taken, nil
}

func (t *topicSupply) Await(ctx context.Context) error {
	t.session.Await(ctx)
	return ctx.Err()
}

// Rollback has nothing to do unless the session has advanced.
func (t *topicSupply) Rollback(*channel.Lease) {
	if t.out = false; len(t.passed) > 0 {
		t.end(errRewind)
	}
}

// Abandon has nothing to do: the next session starts at the last commit.
func (t *topicSupply) Abandon() {}

func (t *topicSupply) Alive() context.Context { return t.taker.Alive() }

func (t *topicSupply) Close() {
	if t.session != nil {
		t.unwatch()
		t.session.Close()
	}
	t.taker.Close()
}

// keep is not interrupted once it has begun, as that would end the session.
func (t *topicSupply) keep(ctx context.Context, state api.State) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	err := t.session.Commit(topicreader.Commit{State: state})
	if err == nil && rewrite.AnyLost(state) {
		t.end(errLostFiles)
	}
	return err
}

func (t *topicSupply) delivered(l *channel.Lease, pending *uncommitted) {
	if len(t.passed) > 0 {
		t.behind, t.passed = t.passed[0], t.passed[1:]
	} else {
		t.session.Advance()
		t.out = false
	}
	pending.add(l)
}

func (t *topicSupply) position() topicreader.Position {
	if len(t.passed) > 0 {
		return t.behind
	}
	return t.session.Position()
}

func (t *topicSupply) commit(_ *ask.Asker, p uncommitted, state api.State) error {
	return t.session.Commit(topicreader.Commit{Position: p.position, State: state, Delivered: p.records - p.dead, Dead: p.dead})
}
