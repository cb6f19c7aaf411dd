package verdict

import (
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/source"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

const (
	// minLetters are needed for a rate or a share to mean anything.
	minLetters = 10
	// riseFactor is by how much the share of dead letters must grow to count.
	riseFactor = 4
)

// checkLetters finds that dead letters begin, or become much more frequent. Of a new agent it
// finds only that most events become dead letters.
func (v *Verdict) checkLetters(before Snapshot, a agent.Status, formerName string, elapsed time.Duration) {
	was, ran := findAgent(before, formerName)
	dead, delivered := a.Ledger.DeadLettered, a.Ledger.Delivered
	if ran && was.Started.Equal(a.Started) { // else its counts have begun again
		dead, delivered = lettersSince(was, a), delivered-min(was.Ledger.Delivered, delivered)
	}
	if ofSources := sourceLettersSince(was, a); ofSources < minLetters || share(ofSources, delivered) < oddShare {
		dead -= ofSources // any log has an odd bad line; checkRejections finds those of a quiet source
	}
	last, hadLetters := before.LastLetter[formerName]
	gap := before.At.Sub(last)
	flowed := was.Ledger.Delivered > 0
	// At the new rate, the gap before the change would have had many.
	faster := float64(dead)*gap.Seconds() >= minLetters*elapsed.Seconds()
	// Letters that come in bursts keep their share. Those of a rolled-back version are no baseline.
	unusual := share(dead, delivered) > riseFactor*share(was.Ledger.DeadLettered, was.Ledger.Delivered) || restartedSince(was, last)
	var reason string
	switch mostBefore := was.Ledger.DeadLettered > was.Ledger.Delivered; {
	case dead <= 0, dead == 1 && hadLetters: // in a large fleet, some host always has an occasional dead letter
		return
	case flowed && (!hadLetters || gap >= Recent):
		reason = "dead letters have begun"
	case dead >= minLetters && dead > delivered && !mostBefore:
		reason = "most events become dead letters"
	case !flowed || !faster || !unusual:
		return
	case dead >= minLetters:
		reason = "dead letters have become more frequent"
	case elapsed < FirstEventTime: // a node would pass after a second
		v.Pending = append(v.Pending, Finding{"agent/" + a.Name, "counting its dead letters", agent.Starting})
		return
	default:
		return
	}
	v.Failing = append(v.Failing, Finding{"agent/" + a.Name, fmt.Sprintf("%s (%d); see sluice dlq list, %s", reason, dead, ifIntended), agent.Backoff})
}

func share(dead, delivered int64) float64 { return float64(dead) / float64(max(dead+delivered, 1)) }

// restartedSince allows a second for the events that were in a channel at the restart.
func restartedSince(a agent.Status, at time.Time) bool {
	at = at.Add(-time.Second)
	return slices.ContainsFunc(a.Sources, func(s agent.SourceStatus) bool { return s.Started.After(at) }) ||
		slices.ContainsFunc(a.Sinks, func(k agent.SinkStatus) bool { return k.Started.After(at) })
}

func sourceLettersSince(was, is agent.Status) int64 {
	if !was.Started.Equal(is.Started) {
		was = agent.Status{}
	}
	return lettersSince(was, agent.Status{Sources: is.Sources})
}

// lettersSince goes by component, since one that has restarted counts from 0.
func lettersSince(was, is agent.Status) (letters int64) {
	type component struct {
		isSink bool
		name   string
	}
	earlier := map[component]agent.Part{}
	for _, s := range was.Sources {
		earlier[component{false, s.Name}] = s.Part
	}
	for _, k := range was.Sinks {
		earlier[component{true, k.Name}] = k.Part
	}
	add := func(isSink bool, p agent.Part) {
		letters += p.Ledger.DeadLettered
		if old := earlier[component{isSink, p.Name}]; old.Ledger.Received <= p.Ledger.Received && old.Ledger.DeadLettered <= p.Ledger.DeadLettered {
			letters -= old.Ledger.DeadLettered
		}
	}
	for _, s := range is.Sources {
		add(false, s.Part)
	}
	for _, k := range is.Sinks {
		add(true, k.Part)
	}
	return letters
}

func findAgent(s Snapshot, name string) (agent.Status, bool) {
	at := slices.IndexFunc(s.Agents, func(a agent.Status) bool { return a.Name == name })
	if at < 0 {
		return agent.Status{}, false
	}
	return s.Agents[at], true
}

// oddShare is the share of rejected events below which they are odd ones, as any log has.
const oddShare = 0.05

// checkRejections finds the changed sources whose interceptors reject events that they used to process.
func (v *Verdict) checkRejections(before, now Snapshot, plan topologies.Plan, elapsed time.Duration) {
	had, has := sourcesByPath(before), sourcesByPath(now)
	for _, c := range plan.Changes {
		is, runs := has[c.Part()]
		if !runs || c.Category != kinds.Source || !Begins(c) {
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
