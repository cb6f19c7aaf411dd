package share

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

// A record that is rejected, or fails its last attempt, is archived. If its group has a
// dead-letter topic (KIP-1191) that takes three durable steps: the coordinator stores it as
// archiving, the dead letter is written, and the coordinator stores it as archived. Whoever
// loads a partition goes on with its archiving records, so a crash may repeat a dead letter
// and never loses one.

// letterBackoff spaces the attempts to write a partition's dead letters.
var letterBackoff = backoff.Policy{Min: 100 * time.Millisecond, Max: 10 * time.Second}

const (
	// letterTimeout bounds one attempt.
	letterTimeout = 30 * time.Second
	// loggedRunsMax bounds the offset ranges in one line of the log.
	loggedRunsMax = 20
)

// deadLetterTopic is "" if the group has none.
func (s *shares) deadLetterTopic(group string) string {
	if s.DeadLetterPartition == nil {
		return ""
	}
	return s.config(group, "errors.deadletterqueue.topic.name")
}

// finishArchiving goes on with records whose new state the coordinator has stored.
func (a *Actor) finishArchiving(p *part, runs []Run) {
	var archived []Run
	for _, r := range runs {
		if r.State != archiving {
			archived = append(archived, r)
		} else if !p.gone {
			p.letters = append(p.letters, r)
			a.tally.pending(p, r.Last-r.First+1)
		}
	}
	a.reportArchived(p, archived, "")
	a.writeLetters(p)
}

// writeLetters writes the next batch of p's dead letters in a goroutine.
func (a *Actor) writeLetters(p *part) {
	if p.sending || len(p.letters) == 0 || !a.leads(p) {
		return
	}
	m := lettersWritten{part: p, topic: a.deadLetterTopic(p.group)}
	if m.topic == "" { // removed, which is how an operator gives up on them
		m.count = size(p.letters)
		a.lettersWritten(m)
		return
	}
	p.sending = true
	s := a.shares
	w := letterWriter{
		env: &s.Env, group: p.group, source: p.ref, topic: m.topic, runs: slices.Clone(p.letters),
		copies: strings.EqualFold(a.config(p.group, "errors.deadletterqueue.copy.record.enable"), "true"),
	}
	task.Go(s.crashed, func() {
		ctx, cancel := context.WithTimeout(context.Background(), letterTimeout)
		defer cancel()
		m.count, m.err = w.write(ctx)
		s.put(m)
	})
}

func (a *Actor) lettersWritten(m lettersWritten) {
	p, s := m.part, a.shares
	if p.gone {
		return
	}
	p.letterWork.Attempted(m.err)
	if m.err != nil {
		// The first two may have met a topic that was just created, or an election.
		if p.failures++; p.failures%6 == 3 {
			a.Logger.Error("cannot write dead letters; the records stay in the share group's lag until that works",
				"group", p.group, "partition", p.ref.ID(), "records", size(p.letters), "dead_letter_topic", m.topic, "err", m.err)
		}
		a.incarnation.AfterFunc(letterBackoff.Delay(p.failures-1), func() { s.put(lettersDue{p}) })
		return
	}
	var written []Run
	written, p.letters = split(p.letters, m.count)
	p.sending, p.failures = false, 0
	for _, r := range written {
		p.state.archive(r.First, r.Last)
	}
	a.tally.pending(p, -m.count)
	a.reportArchived(p, written, m.topic)
	a.changed(p, nil)
	a.writeLetters(p)
}

// split divides runs after their first count records.
func split(runs []Run, count int64) (head, rest []Run) {
	for ; count > 0; runs = runs[1:] {
		r := runs[0]
		if r.Last-r.First >= count {
			r.Last = r.First + count - 1
			runs[0].First += count
			return append(head, r), runs
		}
		head, count = append(head, r), count-(r.Last-r.First+1)
	}
	return head, runs
}

// reportArchived counts and logs records. topic has their dead letters, unless it is "".
func (a *Actor) reportArchived(p *part, runs []Run, topic string) {
	if len(runs) == 0 {
		return
	}
	var add ArchiveStats
	var offsets []string
	for _, r := range runs {
		if n := r.Last - r.First + 1; r.rejected {
			add.Rejected += n
		} else {
			add.DeliveryLimit += n
		}
		switch {
		case len(offsets) == loggedRunsMax:
			offsets = append(offsets, "...")
		case len(offsets) > loggedRunsMax:
		case r.First == r.Last:
			offsets = append(offsets, fmt.Sprint(r.First))
		default:
			offsets = append(offsets, fmt.Sprintf("%d-%d", r.First, r.Last))
		}
	}
	if topic != "" {
		add.DeadLetters = size(runs)
	}
	a.tally.add(p, add)
	if ok, skipped := a.tally.mayLog(p, a.now()); ok {
		a.Logger.Warn("share group archived records", "group", p.group, "partition", p.ref.ID(), "offsets", strings.Join(offsets, ","),
			"delivery_limit", add.DeliveryLimit, "rejected", add.Rejected, "dead_letter_topic", topic, "lines_suppressed", skipped)
	}
}

// dropUnreadable leaves out batches that no consumer could read, and those without
// records. Their offsets become a gap, which the group archives without delivering it.
func (f *found) dropUnreadable(log *slog.Logger) {
	kept, from, size := 0, 0, 0
	for i, end := range f.ends {
		b := record.Batch(f.batches[from:end])
		from = end
		if b.Count() == 0 { // up to 2^31 offsets, each of which a client would acknowledge
			continue
		}
		if _, err := b.Scan(nil); err != nil {
			log.Warn("share group skips a corrupt batch", "group", f.part.group, "partition", f.part.ref.ID(),
				"first_offset", int64(b.BaseOffset()), "last_offset", int64(b.LastOffset()), "err", err)
			f.unreadable = append(f.unreadable, f.ranges[i])
			continue
		}
		if kept < i {
			copy(f.batches[size:], b)
		}
		size += len(b)
		f.ranges[kept], f.ends[kept] = f.ranges[i], size
		kept++
	}
	f.batches, f.ranges, f.ends = f.batches[:size], f.ranges[:kept], f.ends[:kept]
}

// ArchiveStats count the records of a topic that a share group has archived on this node.
type ArchiveStats struct {
	// Group and Topic are "" in the sum of those beyond the limit on their number.
	Group, Topic string
	// DeliveryLimit, Rejected and Unreadable are the archived records by cause.
	DeliveryLimit, Rejected, Unreadable int64
	// DeadLetters have been written; Pending records wait for theirs.
	DeadLetters, Pending int64
}

const (
	// statsMax bounds the pairs of group and topic that are counted apart.
	statsMax = 1000
	// linesPerMinute bounds what is logged of one pair.
	linesPerMinute = 60
)

// tally holds the ArchiveStats. They outlive the actor, and any goroutine may read them.
type tally struct {
	mu      sync.Mutex
	entries map[[2]string]*tallyEntry // by group and topic
}

type tallyEntry struct {
	ArchiveStats
	minute            int64
	lines, suppressed int
}

// ArchiveStats returns the counts in no order.
func (r Ref) ArchiveStats() (all []ArchiveStats) {
	if r.s == nil {
		return nil
	}
	r.s.tally.mu.Lock()
	defer r.s.tally.mu.Unlock()
	for _, e := range r.s.tally.entries {
		all = append(all, e.ArchiveStats)
	}
	return all
}

// entry begins at zero if it is new, so that a monitor sees the first archived record as an increase.
func (t *tally) entry(group, topic string) *tallyEntry {
	t.mu.Lock()
	defer t.mu.Unlock()
	key := [2]string{group, topic}
	if t.entries[key] == nil && len(t.entries) >= statsMax {
		key = [2]string{}
	}
	if t.entries[key] == nil {
		t.entries[key] = &tallyEntry{ArchiveStats: ArchiveStats{Group: key[0], Topic: key[1]}}
	}
	return t.entries[key]
}

func (t *tally) add(p *part, s ArchiveStats) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := p.stats
	e.DeliveryLimit += s.DeliveryLimit
	e.Rejected += s.Rejected
	e.Unreadable += s.Unreadable
	e.DeadLetters += s.DeadLetters
	e.Pending += s.Pending
}

func (t *tally) pending(p *part, change int64) { t.add(p, ArchiveStats{Pending: change}) }

// mayLog reports whether a line about p is within the limit, and how many before it were not.
func (t *tally) mayLog(p *part, nowMillis int64) (ok bool, suppressed int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := p.stats
	if minute := nowMillis / 60_000; minute != e.minute {
		e.minute, e.lines = minute, 0
	}
	if e.lines++; e.lines > linesPerMinute {
		e.suppressed++
		return false, 0
	}
	suppressed, e.suppressed = e.suppressed, 0
	return true, suppressed
}

// forget drops the counts of a group that was deleted or reset.
func (t *tally) forget(group string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.entries, func(key [2]string, _ *tallyEntry) bool { return key[0] == group })
}
