package sink

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/linger"
	"github.com/sluicehq/sluice/topologies/kinds"
)

const (
	// compressedWait is the default of a sink that compresses each batch by itself.
	compressedWait = time.Second
	// volatileWait caps the default where a kill loses the events that wait.
	volatileWait = 100 * time.Millisecond
)

// batchDuration is the longest that a partial batch waits for o's sink. The sink must exist already.
func (o *outlet) batchDuration() time.Duration {
	s, kind := o.Settings, o.Settings.Kind()
	if p, ok := kind.Property(kinds.BatchDuration); !ok || p.Type != kinds.Duration {
		return 0
	}
	if o.Channel.Java() { // it offers nothing more until its transaction ends, so waiting would gain nothing
		return 0
	}
	wait := s.Duration(kinds.BatchDuration)
	if s.Has(kinds.BatchDuration) {
		return wait
	}
	if codec := strings.TrimSpace(s.String(kind.CompressionProperty)); codec != "" && !strings.EqualFold(codec, "none") {
		wait = compressedWait
	}
	switch {
	case o.Replays: // a kill loses no event that waits
	case o.exact: // a write to a file is cheap, and the commits are spaced anyway
		wait = min(wait, linger.MinWait)
	default:
		wait = min(wait, volatileWait)
	}
	ms, _ := strconv.Atoi(strings.TrimSpace(s.String(kind.LingerProperty))) // the sink has checked it
	return max(wait, time.Duration(ms)*time.Millisecond)
}

// batching is when a run next takes a partial batch from one channel. The sinks of a group
// that share the channel share it.
type batching struct {
	rule linger.Rule
	// waiting says that the last take asked for a full batch and got none.
	waiting bool
	// endedEarly says that the last batch stopped at a limit, such as its size, and left records
	// behind. Those have waited as long as that batch, so they must not wait a second time.
	endedEarly bool
}

func (d *drain) batchingOf(m *Member) *batching {
	for _, o := range d.members {
		if o.Channel == m.Channel {
			return o.batching
		}
	}
	return new(batching)
}

// takeDue takes a batch if one is full or old enough.
func (o *outlet) takeDue() (*channel.Lease, error) {
	b, now, limit := o.batching, time.Now(), o.most()
	early := !b.endedEarly && now.Before(b.rule.Due()) && o.d.lingers
	take := o.taker.Take
	if early {
		take = o.taker.TakeFull
	} else if o.lookahead > 0 {
		take = o.taker.TakeExtended
	}
	l, err := take(limit)
	if l == nil {
		b.waiting, b.endedEarly = early, false
		return nil, err
	}
	if !b.endedEarly {
		b.rule = b.rule.Step(now, early || l.Records >= limit, o.waitMax)
	}
	b.waiting, b.endedEarly = false, l.Cut
	return l, nil
}

// awaitDue returns when takeDue may bring something, or ctx ends.
func (o *outlet) awaitDue(ctx context.Context) {
	if !o.batching.waiting {
		_ = o.taker.Await(ctx)
		return
	}
	if wait := time.Until(o.batching.rule.Due()); wait > 0 {
		o.taker.Linger(ctx, o.most(), wait)
	}
}
