package link

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/link/txnmove"
)

const (
	withoutOutcome = "a Flink job with an exactly-once sink cannot start here from its savepoint"
	// noteTimeout bounds what a note adds to the pause of a rollback.
	noteTimeout = 2 * time.Second
	// plausibleProducerID is below the ids of sinks, and made-up ones.
	plausibleProducerID = 1 << 60
)

// checkTransactions runs while the source is watched. If the topics stay quiet and their copy is
// whole, the outcomes that it reads are the last ones, and their records are here.
func checkTransactions(ctx context.Context, p *promotion) error {
	known := map[string]bool{}
	p.transactions = surveyTransactions(ctx, p.session, p.moving, func(topic string) bool {
		if _, ok := known[topic]; !ok {
			known[topic] = hasAllRecords(ctx, p.session, topic)
		}
		return known[topic]
	})
	if p.request.DryRun && len(p.transactions.Imports) > 0 {
		if err := p.control().CanEnable(ctx, controller.FeatureCutover); err != nil {
			p.note("a node of an earlier release would not take its transactional ids: %s", err)
		}
	}
	for topic, ids := range p.transactions.Open {
		p.waitFor(topic, fmt.Errorf("a transaction is open at the source, of %s; stop a Flink job with a savepoint, which commits it", someIDs(ids)))
	}
	return nil
}

// hasAllRecords reports whether this cluster has what the source's clients have written to a topic.
func hasAllRecords(ctx context.Context, s *session, topic string) bool {
	m, mirrored := s.view().mirrors[topic]
	if !mirrored || m.RolledBack {
		return false
	}
	if m.State == linkapi.Promoted && m.CopyBack { // the source's new records are from here
		return true
	}
	theirs, err := s.source.listAll(ctx, highWatermark, partitionsOf(m))
	ours, _ := s.local.listAll(ctx, highWatermark, partitionsOf(m)) // a missing offset counts as 0
	for id, end := range theirs {
		if m.State != linkapi.Mirroring {
			ours[id] = offsetAt(m.Ends, id.Index)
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
	p.progress("copying %s", plural(len(imports), "transactional id"))
	var highest int64
	for _, i := range imports {
		if i.Outcome.ProducerID < plausibleProducerID {
			highest = max(highest, i.Outcome.ProducerID)
		}
	}
	if err := p.control().SkipProducerIDs(ctx, highest+producerSlack); err != nil { // the import assigns some
		return err
	}
	leftOut, err := coordinated.ImportIDs(ctx, p.local.Client, imports)
	if leftOut.NoRoom > 0 {
		p.note("older transactional ids (%d) do not fit the memory budget; start each Flink job from its last savepoint", leftOut.NoRoom)
	}
	if leftOut.OldNode > 0 {
		p.note("transactional ids (%d) do not move, since their coordinator here is not upgraded: %s", leftOut.OldNode, withoutOutcome)
	}
	return err
}

// planTransactions notes what a link of mirrors would mean for transactional applications.
func planTransactions(ctx context.Context, s *session, mirrors []mirror) {
	plan := surveyTransactions(ctx, s, mirrors, func(topic string) bool { return s.view().mirrors[topic].Topic != "" })
	ids := plan.Used
	if len(ids) == 0 {
		for _, i := range plan.Imports {
			ids = append(ids, i.ID)
		}
	}
	if len(ids) == 0 {
		return
	}
	s.note("the last outcomes of transactional ids move with promote, but not with failover: %s", someIDs(ids))
	if !s.link.Standby {
		noteNoWayBack(&s.findings, ids)
	}
}

// surveyTransactions plans the move of the ids that belong to mirrors, and names those that stay behind.
func surveyTransactions(ctx context.Context, s *session, mirrors []mirror, copied func(topic string) bool) (plan txnmove.Plan) {
	var source *txnmove.Source
	var err error
	_ = retry(ctx, stepTimeout, func() error {
		source, err = txnmove.Read(ctx, s.source.Client, mirroredTopics(mirrors))
		if errors.Is(err, coordinated.ErrTooManyIDs) || !isTransient(unlessUnsupported(err)) {
			return nil
		}
		return err
	})
	switch {
	case err == nil:
		plan = source.Plan(copied)
	case unlessUnsupported(err) == nil:
		s.note("transactional ids do not move, since Kafka tells them only from version 3.0 on: %s; upgrade Kafka first", withoutOutcome)
	case errors.Is(err, coordinated.ErrTooManyIDs):
		s.fail("", fmt.Errorf("%w at the source; lower transactional.id.expiration.ms there, or let the link describe fewer", err))
	default:
		s.fail("", atSource("read transactional ids", err))
	}
	for _, topic := range plan.Hidden {
		s.note("%s has transactional producers, but the source lists none of their ids, so %s; before the promotion, grant the link Describe on the transactional ids", topic, withoutOutcome)
	}
	for topic, ids := range plan.Withheld {
		s.note("the last commit of %s does not move without topic %s, whose records are not all here", someIDs(ids), topic)
	}
	if plan.OverLimit > 0 {
		s.note("a promotion moves %d transactional ids, and leaves out %d older ones; start each Flink job from its last savepoint", txnmove.IDsMax, plan.OverLimit)
	}
	return plan
}

// noteTransactionsBack names the ids that have written here to mirrors.
func noteTransactionsBack(ctx context.Context, s *session, mirrors ...mirror) {
	if len(mirrors) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, noteTimeout)
	defer cancel()
	here, err := txnmove.Read(ctx, s.local.Client, mirroredTopics(mirrors))
	if err != nil {
		s.note("transactional ids do not move back, and those in use here could not be listed: %s", err)
	} else if used := here.Plan(func(string) bool { return true }).Used; len(used) > 0 {
		noteNoWayBack(&s.findings, used)
	}
}

func noteNoWayBack(f *findings, ids []string) {
	f.note("rollback cannot move transactional ids back, since Kafka's API cannot set a producer id; "+
		"for a Flink job with an exactly-once sink, follow \"The way back\" in docs/start/cut-over.md: %s", someIDs(ids))
}

func someIDs(ids []string) string {
	quoted := make([]string, len(ids))
	for i, id := range ids {
		quoted[i] = fmt.Sprintf("%.80q", id)
	}
	return some(quoted)
}

func mirroredTopics(mirrors []mirror) (topics []string) {
	for _, m := range mirrors {
		topics = append(topics, m.Topic)
	}
	return topics
}
