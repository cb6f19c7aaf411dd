package journald

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/internal/pipeline/rewind"
)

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
