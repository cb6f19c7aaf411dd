package journald

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/internal/pipeline/rewind"
)

// stream is the only stream of the source's checkpoints.
const stream = "journal"

// saved is the data of a checkpoint; see persistence/FORMAT.md.
type saved struct {
	// Cursor is the last entry read, whether or not the filter accepted it.
	Cursor cursor `json:"cursor,omitzero"`
	// Start is the entry up to which skipToEnd skipped.
	Start cursor `json:"start,omitzero"`
	// Directory is where Cursor was read; empty for this machine's journal.
	Directory string `json:"directory,omitempty"`
}

// position is how far the source has read.
//
// A channel skips each batch whose count it had reached in an earlier run. The count of an entry
// would change if earlier ones were vacuumed meanwhile, so cursors decide when a count is reached.
// Invariant: count < ahead[0].count, and the counts in ahead rise.
type position struct {
	saved
	// count rises with each entry read. It is 0 until the source has chosen where to start.
	count uint64
	// ahead are the checkpoints of channels that are further than the others.
	ahead []mark
}

type mark struct {
	cursor cursor
	count  uint64
}

// restorePosition continues at the lowest of the checkpoints. Without any, it starts on dir.
func restorePosition(checkpoints []api.Checkpoint, dir string) (position, error) {
	p := position{saved: saved{Directory: dir}}
	for i, c := range checkpoints {
		var data saved
		if err := json.Unmarshal(c.Data, &data); err != nil {
			return p, err
		}
		switch {
		case i > 0:
			p.ahead = append(p.ahead, mark{data.Cursor, c.Pos})
		case c.Pos == 0: // a channel has got nothing yet, and the data is that of another
			p.saved = data
			p.Cursor = data.Start
		default:
			p.saved = data
			p.count = c.Pos
		}
	}
	return p, nil
}

// started reports whether this or an earlier run has chosen where to start.
func (p *position) started() bool { return p.count > 0 || len(p.ahead) > 0 }

// advance moves to the entry c, which is not after the next mark.
func (p *position) advance(c cursor) {
	p.Cursor = c
	if len(p.ahead) == 0 || p.count+1 < p.ahead[0].count {
		p.count++
	}
}

// reachMark moves to the next mark.
func (p *position) reachMark() {
	p.Cursor, p.count = p.ahead[0].cursor, p.ahead[0].count
	p.ahead = p.ahead[1:]
}

func (p *position) checkpoint() api.Checkpoint {
	data, _ := json.Marshal(p.saved) // it has nothing that can fail
	return api.Checkpoint{Stream: stream, Pos: p.count, Data: data}
}

// PlanRewind reads the journal up to the saved cursor: a seek by time can miss entries where the
// clock has gone back.
func (s *source) PlanRewind(ctx context.Context, r rewind.Request) (plan rewind.Plan, err error) {
	if r.Value != "" {
		return plan, errors.New("the journal has no offsets; use --to start or --to @TIME")
	}
	at, err := restorePosition(s.env.Checkpoints[stream], s.journal.dir)
	if err != nil || !at.started() {
		return plan, err
	}
	if _, err := s.journal.readableFiles(); err != nil {
		return plan, err
	}
	furthest := at.Cursor
	if len(at.ahead) > 0 {
		furthest = at.ahead[len(at.ahead)-1].cursor
	}
	move := rewind.Move{Name: cmp.Or(s.journal.dir, stream), From: describe(furthest), To: describe(furthest), Unit: "events"}
	var to cursor // the last entry that is not read again
	reached := false
	noTicks := func(context.Context) (time.Time, error) { return time.Time{}, nil }
	err = s.journal.scan(ctx, query{}, s.fields, noTicks, func(e *entry) (bool, error) {
		if e.cursor.after(furthest, s.journal.boot) {
			return true, nil
		}
		reached = reached || int64(e.cursor.realtime) >= r.Time.UnixMicro()
		if !reached && !e.cursor.after(at.Cursor, s.journal.boot) {
			to = e.cursor
		} else if s.filter.accepts(e) {
			move.Amount++
		}
		return !e.cursor.same(furthest), nil
	})
	if err != nil {
		return plan, fmt.Errorf("read the journal: %w", err)
	}
	if reached {
		move.To = describe(to)
		next := position{saved: saved{Cursor: to, Start: to, Directory: s.journal.dir}, count: 1} // at 0, skipToEnd would apply
		plan.Checkpoints = []rewind.Checkpoint{{Stream: stream, Pos: next.count, Data: next.checkpoint().Data}}
	} else {
		move.Amount = 0
	}
	plan.Moves = []rewind.Move{move}
	return plan, nil
}

func describe(c cursor) string {
	if c.IsZero() {
		return "start"
	}
	return time.UnixMicro(int64(c.realtime)).UTC().Format(time.RFC3339Nano)
}
