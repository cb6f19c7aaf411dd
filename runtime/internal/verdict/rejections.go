package verdict

import (
	"fmt"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/source"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// oddShare is the share of rejected events below which they are odd ones, as any log has.
const oddShare = 0.05

// checkRejections finds the changed sources whose interceptors reject events that they used to process.
func (v *Verdict) checkRejections(before, now Snapshot, plan topologies.Plan, elapsed time.Duration) {
	had, has := sourcesByPart(before), sourcesByPart(now)
	for _, c := range plan.Changes {
		is, runs := has[c.Part()]
		if !runs || c.Category != kinds.Source || !begins(c) {
			continue
		}
		was, ran := had[c.Before()]
		failing, suspected := baselineOf(was, ran).compare(is)
		// A node would pass after a second, before a source with a line a second has shown anything.
		untried := was.Busy && edits(plan, c, filtering.MatchString) && is.Ledger.Received < source.RejectedMin
		switch {
		case failing != nil:
			reason := fmt.Sprintf("%s; correct it, %s", agent.DescribeRejections(*failing), ifIntended)
			v.Failing = append(v.Failing, Finding{c.Part(), reason, agent.Backoff})
		case (suspected || untried) && elapsed < FirstEventTime:
			v.Pending = append(v.Pending, Finding{c.Part(), "counting the events that its interceptors reject", agent.Starting})
		}
	}
}

// rejectionLimit is how many events, and what share of them, one interceptor must reject to fail a change.
type rejectionLimit struct {
	events int64
	share  float64
}

// baselineOf raises the limit for a source that rejected events already, so that its usual ones
// fail no change. A new source has no usual share, and fails only if it rejects most events.
func baselineOf(was agent.SourceStatus, ran bool) rejectionLimit {
	if !ran {
		return rejectionLimit{minLetters, 0.5}
	}
	limit := rejectionLimit{source.RejectedMin, source.RejectedShare}
	for _, r := range was.Rejections {
		limit.share = max(limit.share, source.RejectedShare+share(r.RecentRejected, r.RecentEvents-r.RecentRejected))
		if share(r.Rejected, r.Events-r.Rejected) >= oddShare {
			limit.events = minLetters
		}
	}
	return limit
}

// compare returns the first interceptor that is over the limit. A suspected one may be after more events.
func (l rejectionLimit) compare(is agent.SourceStatus) (failing *source.Rejections, suspected bool) {
	for _, r := range is.Rejections {
		if share(r.Rejected, r.Events-r.Rejected) < l.share {
			continue
		}
		if r.Failing && r.Rejected >= l.events {
			return &r, false
		}
		suspected = true
	}
	return nil, suspected
}
