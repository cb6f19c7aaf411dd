package cutover

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

const (
	withoutOutcome = "a Flink job with an exactly-once sink cannot start here from its savepoint"
	// noteTimeout bounds what a note adds to the pause of a rollback.
	noteTimeout = 2 * time.Second
	// reachTimeout bounds the wait for a source or a coordinator that a cut-over can do without.
	reachTimeout = 5 * time.Second
	// PlausibleProducerID is below the ids of sinks, and made-up ones.
	PlausibleProducerID = 1 << 60
)

// checkTransactions runs while the source is watched. If the topics stay idle and their copy is
// whole, the outcomes that it reads are the last ones, and their records are here.
func checkTransactions(ctx context.Context, p *promotion) error {
	p.transactions = planTransactions(ctx, p.Session, p.moving, recordsHere(ctx, p.Session, p.moving))
	for topic, ids := range p.transactions.Open {
		p.waitFor(topic, fmt.Errorf("a transaction is open at the source, of %s; stop a Flink job with a savepoint, which commits it", someIDs(ids)))
	}
	return nil
}

// recordsHere counts the topics in drained as whole, and asks the source about others when needed.
func recordsHere(ctx context.Context, s *session.Session, drained []mirror.Topic) copiedRecords {
	known := map[string]int64{}
	for _, m := range drained {
		known[m.Topic] = copyWhole
	}
	here := copiedRecords{UntilMillis: func(topic string) int64 {
		if _, ok := known[topic]; !ok {
			known[topic] = copiedUntil(ctx, s, topic)
		}
		return known[topic]
	}}
	for _, m := range s.Mirrors() {
		if m.Failover && m.Gap > 0 { // without a gap it has only undone a rollback
			here.FailedOver = append(here.FailedOver, m.Topic)
		}
	}
	return here
}

// copiedUntil returns the time before which this cluster has all that the source's clients wrote to a topic.
func copiedUntil(ctx context.Context, s *session.Session, topic string) (millis int64) {
	switch m, mirrored := s.View().Mirrors[topic]; {
	case !mirrored || m.RolledBack:
		return copyMissing
	case hasSourceEnds(ctx, s, m):
		return copyWhole
	case m.State != linkapi.Mirroring && m.Gap == 0 && m.Promotion != nil: // late writes or the copy back came later
		return m.Promotion.At
	}
	return copyMissing
}

func hasSourceEnds(ctx context.Context, s *session.Session, m mirror.Topic) bool {
	theirs, err := s.Source.ListAll(ctx, cluster.HighWatermark, mirror.PartitionsOf(m))
	ours, _ := s.Local.ListAll(ctx, cluster.HighWatermark, mirror.PartitionsOf(m)) // a missing offset counts as 0
	for id, end := range theirs {
		if m.State != linkapi.Mirroring {
			ours[id] = mirror.OffsetAt(m.Ends, id.Index)
		}
		if ours[id] < end {
			return false
		}
	}
	return err == nil
}

// copyTransactions precedes the decision, so that finishing a cut-over needs no source.
func copyTransactions(ctx context.Context, p *promotion) error {
	imports := p.transactions.Imports
	if len(imports) == 0 {
		return nil
	}
	p.Progress("copying %s", plural.Count(len(imports), "transactional id"))
	var highest int64
	for _, i := range imports {
		if i.Outcome.ProducerID < PlausibleProducerID {
			highest = max(highest, i.Outcome.ProducerID)
		}
	}
	if err := skipProducerIDs(ctx, p.Session, highest); err != nil { // the import assigns some
		return err
	}
	leftOut, err := coordinated.ImportIDs(ctx, p.Local.Client, imports)
	if leftOut > 0 {
		p.Note("older transactional ids (%d) do not fit the memory budget; start each Flink job from its last savepoint", leftOut)
	}
	return err
}

// recopyTransactions lets a repeated promotion copy the ids that the first could not. A source that
// is gone or refuses is only noted, since promoted topics do not depend on it.
func recopyTransactions(ctx context.Context, p *promotion) error {
	promoted := slices.DeleteFunc(p.wantedIn(linkapi.Promoted), func(m mirror.Topic) bool { return m.Gap > 0 })
	if len(promoted) == 0 || p.Link.From == "" {
		return nil
	}
	if err := reachSource(ctx, p.Session); err != nil {
		p.Note("transactional ids are not copied again: %s", err)
		return nil
	}
	problems := len(p.Problems)
	p.transactions = planTransactions(ctx, p.Session, promoted, recordsHere(ctx, p.Session, nil))
	for _, refusal := range p.Problems[problems:] {
		p.Note("transactional ids are not copied again: %s", refusal)
	}
	p.Problems = p.Problems[:problems]
	return copyTransactions(ctx, p)
}

// reachSource fails soon if the source does not answer, or is another cluster by now.
func reachSource(ctx context.Context, s *session.Session) error {
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	if err := s.Connect(); err != nil {
		return err
	}
	_, _, err := s.Source.Topics(ctx)
	return finding.AtSource("list topics", err)
}

// InvalidateCommits precedes a cut-over that may lack the last records of mirrors. An earlier
// promotion may have copied their producers' ids, which would confirm a commit that is lost.
func InvalidateCommits(ctx context.Context, s *session.Session, mirrors []mirror.Topic) {
	mirrors = slices.DeleteFunc(slices.Clone(mirrors), func(m mirror.Topic) bool { return m.State != linkapi.Mirroring && !m.Rehearsal })
	if len(mirrors) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.StepTimeout)
	defer cancel()
	err := s.Connect()
	if s.Local != nil { // the source is not needed
		err = backoff.Retry(ctx, cluster.Poll.For(reachTimeout), func() error { return invalidateImports(ctx, s.Local.Client, mirror.Names(mirrors)) })
	}
	if err != nil {
		s.Note("if a promotion has copied transactional ids, a repeated commit may succeed although its records are lost: %s", err)
	}
}

// PlanTransactions notes what a link of mirrors would mean for transactional applications.
func PlanTransactions(ctx context.Context, s *session.Session, mirrors []mirror.Topic) {
	linked := slices.AppendSeq(slices.Clone(mirrors), maps.Values(s.View().Mirrors))
	plan := planTransactions(ctx, s, mirrors, recordsHere(ctx, s, linked))
	ids := plan.Used
	if len(ids) == 0 {
		for _, i := range plan.Imports {
			ids = append(ids, i.ID)
		}
	}
	if len(ids) == 0 {
		return
	}
	s.Note("the last outcomes of transactional ids move with promote, but not with failover: %s", someIDs(ids))
	if !s.Link.Standby {
		noteNoWayBack(&s.Findings, ids)
	}
}

// planTransactions plans the move of the ids that belong to mirrors, and names those that stay behind.
func planTransactions(ctx context.Context, s *session.Session, mirrors []mirror.Topic, here copiedRecords) (plan txnPlan) {
	var source *txnSource
	var err error
	_ = backoff.Retry(ctx, cluster.Poll.For(cluster.StepTimeout), func() error {
		source, err = readTransactions(ctx, s.Source.Client, mirror.Names(mirrors))
		if errors.Is(err, coordinated.ErrTooManyIDs) || !cluster.IsTransient(cluster.UnlessUnsupported(err)) {
			return nil
		}
		return err
	})
	switch {
	case err == nil:
		plan = source.Plan(here)
	case cluster.UnlessUnsupported(err) == nil:
		s.Note("transactional ids do not move, since Kafka tells them only from version 3.0 on: %s; upgrade Kafka first", withoutOutcome)
	case errors.Is(err, coordinated.ErrTooManyIDs):
		s.Fail("", fmt.Errorf("%w at the source; lower transactional.id.expiration.ms there, or let the link describe fewer", err))
	default:
		s.Fail("", finding.AtSource("read transactional ids", err))
	}
	for _, topic := range plan.Hidden {
		s.Note("%s has transactional producers whose ids the source does not list, so %s; grant the link Describe on the transactional ids, then run promote, even if it has run before", topic, withoutOutcome)
	}
	for topic, ids := range plan.Withheld {
		s.Note("the last commit of %s does not move without topic %s, whose records are not all here", someIDs(ids), topic)
	}
	if plan.OverLimit > 0 {
		s.Note("a promotion moves %d transactional ids, and leaves out %d older ones; start each Flink job from its last savepoint", movedIDsMax, plan.OverLimit)
	}
	return plan
}

// noteTransactionsBack names the ids that have written here to mirrors.
func noteTransactionsBack(ctx context.Context, s *session.Session, mirrors ...mirror.Topic) {
	if len(mirrors) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, noteTimeout)
	defer cancel()
	here, err := readTransactions(ctx, s.Local.Client, mirror.Names(mirrors))
	if err != nil {
		s.Note("transactional ids do not move back, and those in use here could not be listed: %s", err)
	} else if used := here.Plan(copiedRecords{UntilMillis: func(string) int64 { return copyWhole }}).Used; len(used) > 0 {
		noteNoWayBack(&s.Findings, used)
	}
}

func noteNoWayBack(f *finding.Findings, ids []string) {
	f.Note("rollback cannot move transactional ids back, since Kafka's API cannot set a producer id; "+
		"for a Flink job with an exactly-once sink, follow docs/start/flink-streams.md#take-a-flink-job-back-to-kafka: %s", someIDs(ids))
}

func someIDs(ids []string) string {
	quoted := make([]string, len(ids))
	for i, id := range ids {
		quoted[i] = fmt.Sprintf("%.80q", id)
	}
	return finding.Some(quoted)
}
