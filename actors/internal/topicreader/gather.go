package topicreader

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Full reports, without waiting, whether limit records or batchBytes are fetched.
func (s *Session) Full(limit int) bool { return s.Gather(noWait, limit) }

// Gather fetches until Full holds or ctx ends, and reports whether it holds.
// It must not come between a Peek and its Advance.
func (s *Session) Gather(ctx context.Context, limit int) bool {
	defer s.groupByTopic(len(s.waiting))
	for size, counted := 0, 0; len(s.waiting) < limit; {
		for _, r := range s.waiting[counted:] {
			size += len(r.Key) + len(r.Value) + headerBytes
		}
		if size >= batchBytes {
			break
		}
		counted = len(s.waiting)
		if s.ctx.Err() != nil || !s.poll(ctx) {
			return false
		}
	}
	return true
}

// groupByTopic undoes the interleaving of polls, since a batch has one topic. The first
// before records were there already.
func (s *Session) groupByTopic(before int) {
	if len(s.waiting) > before && s.reader.cfg.isPattern() {
		// By first appearance, so that a busy topic cannot keep overtaking another.
		rank := map[string]int{}
		for _, r := range s.waiting {
			if _, seen := rank[r.Topic]; !seen {
				rank[r.Topic] = len(rank)
			}
		}
		slices.SortStableFunc(s.waiting, func(a, b *kgo.Record) int { return rank[a.Topic] - rank[b.Topic] })
	}
}

// More reports whether fetched records follow those of the last Peek.
func (s *Session) More() bool { return len(s.waiting) > s.peeked }
