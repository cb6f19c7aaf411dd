package share

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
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

// givenUp goes on with records whose fate the coordinator has stored.
func (a *Actor) givenUp(p *part, runs []Run) {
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

// split cuts runs after their first count records.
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
