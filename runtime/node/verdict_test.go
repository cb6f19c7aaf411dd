package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/source"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/runtime/internal/verdict"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

const sourcePath, sinkPath = "agent/a/source/r", "agent/a/sink/k"

// flowing is an agent whose busy source has read a file.
func flowing() verdict.Snapshot {
	source := agent.SourceStatus{Part: agent.Part{Name: "r", Kind: "taildir", State: agent.Running, Ledger: agent.Ledger{Received: 100, Delivered: 100}}, Busy: true, Files: &api.FileList{Count: 1}}
	sink := agent.SinkStatus{Part: agent.Part{Name: "k", State: agent.Running, Ledger: agent.Ledger{Received: 100, Delivered: 100}}}
	return verdict.Snapshot{
		Agents:     []agent.Status{{Name: "a", Sources: []agent.SourceStatus{source}, Sinks: []agent.SinkStatus{sink}, Ledger: agent.Ledger{Received: 100, Delivered: 100}}},
		NotRunning: map[string]verdict.Finding{}, LastLetter: map[string]time.Time{},
	}
}

func changing(source, sink topologies.Action, property string) topologies.Plan {
	return topologies.Plan{
		Changes: []topologies.Change{{Agent: "a", Category: kinds.Source, Name: "r", Action: source}, {Agent: "a", Category: kinds.Sink, Name: "k", Action: sink}},
		Edits:   []topologies.Edit{{Part: sourcePath, Property: property}},
	}
}

func summary(v verdict.Verdict) string {
	for i, findings := range [][]verdict.Finding{v.Failing, v.Pending, v.AsBefore, v.Paused, v.Unrelated} {
		if len(findings) > 0 {
			return []string{"failing", "pending", "as before", "paused", "unrelated"}[i] + ": " + findings[0].Reason
		}
	}
	return "works"
}

func TestAChangeIsCheckedByWhatItHasChanged(t *testing.T) {
	type state = func(*verdict.Snapshot)
	same := func(*verdict.Snapshot) {}
	sinkIs := func(s agent.State, reason string) state {
		return func(now *verdict.Snapshot) {
			now.NotRunning[sinkPath] = verdict.Finding{Path: sinkPath, Reason: reason, State: s}
		}
	}
	refused, refusedAgain := sinkIs(agent.Backoff, "from port 4001: refused"), sinkIs(agent.Backoff, "from port 57002: refused")
	nothingRead := func(s *verdict.Snapshot) { s.Agents[0].Sources[0].Ledger = agent.Ledger{} }
	idle := func(s *verdict.Snapshot) { s.Agents[0].Sources[0].Busy = false }
	letters := func(dead, delivered int64) state {
		return func(s *verdict.Snapshot) {
			a := &s.Agents[0]
			more := agent.Ledger{Received: dead + delivered, Delivered: delivered, DeadLettered: dead}
			a.Ledger.Add(more)
			a.Sinks[0].Ledger.Add(more)
		}
	}
	files := func(count int, emptyGroups ...string) state {
		return func(s *verdict.Snapshot) {
			s.Agents[0].Sources[0].Files = &api.FileList{Count: count, EmptyGroups: emptyGroups}
		}
	}
	earlier := func(dead int64, ago, restartedAgo time.Duration) state {
		return func(s *verdict.Snapshot) {
			letters(dead, 0)(s)
			s.LastLetter["a"] = s.At.Add(-ago)
			s.Agents[0].Sources[0].Started = s.At.Add(-restartedAgo)
			s.Agents[0].Sinks[0].Started = s.At.Add(-time.Hour)
		}
	}
	recentLetter := earlier(1, time.Minute, time.Hour)
	editedPath := changing("restart", "keep", "filegroups.f")
	editedPath.Edits[0].Old = "/var/log/a"
	newPath, newBatch, newSink := changing("restart", "keep", "filegroups.f"), changing("restart", "keep", "batchSize"), changing("keep", "restart", "")
	for name, c := range map[string]struct {
		before, now state
		plan        topologies.Plan
		want        string
	}{
		"events flow on":             {same, same, newPath, "works"},
		"a new sink starts":          {same, sinkIs(agent.Starting, "connecting"), newSink, "pending"},
		"a new sink fails":           {same, refused, newSink, "failing: from port"},
		"it fails as before":         {refused, refusedAgain, newSink, "as before"},
		"it fails in another way":    {refused, sinkIs(agent.Backoff, "no ACL"), newSink, "failing: no ACL"},
		"a new source breaks a sink": {same, refused, newPath, "failing"},
		"a kept sink still fails":    {refused, refused, newPath, "unrelated"},
		"an unchanged agent fails":   {same, refused, changing("keep", "keep", ""), "unrelated"},
		"a sink is paused":           {same, func(s *verdict.Snapshot) { s.Agents[0].Sinks[0].Paused = true }, newPath, "paused"},

		"a busy source finds nothing": {same, nothingRead, newPath, "failing: it was busy, and now finds no events"},
		"only its tuning has changed": {same, nothingRead, newBatch, "works"},
		"only its filter has changed": {same, nothingRead, changing("restart", "keep", "interceptors.i.type"), "works"},
		"one of two groups is lost":   {files(2), files(1, "f"), newPath, "failing: it was reading files, and now finds none for file group f"},
		"a group is added early":      {files(1), files(1, "f"), newPath, "works"},
		"a new group hides a typo":    {files(1), files(3, "f"), editedPath, "failing: it was reading files"},
		"only a header is added":      {same, nothingRead, changing("restart", "keep", "fileHeader"), "works"},
		"a group is removed":          {files(2, "old"), files(1, "old"), newPath, "works"},
		"it was idle before":          {idle, nothingRead, newPath, "works"},
		"its channel is full":         {same, func(s *verdict.Snapshot) { nothingRead(s); s.Agents[0].Sources[0].BlockedBy = "c" }, newPath, "works"},
		"a filter drops all":          {same, func(s *verdict.Snapshot) { s.Agents[0].Sources[0].Ledger = agent.Ledger{Dropped: 9} }, newPath, "failing: it was busy, and now drops"},
		"an idle one loses its files": {idle, func(s *verdict.Snapshot) {
			nothingRead(s)
			*s.Agents[0].Sources[0].Files = api.FileList{EmptyGroups: []string{"f"}}
		}, newPath, "failing: it was reading files"},
		"it has long been idle": {func(s *verdict.Snapshot) { idle(s); s.At = s.At.Add(verdict.Recent) }, func(s *verdict.Snapshot) {
			nothingRead(s)
			*s.Agents[0].Sources[0].Files = api.FileList{EmptyGroups: []string{"f"}}
		}, newPath, "works"},

		"dead letters begin":      {same, letters(1, 500), newSink, "failing: dead letters have begun (1)"},
		"one is from last year":   {earlier(1, 9000*time.Hour, time.Hour), letters(3, 500), newSink, "failing: dead letters have begun (2)"},
		"they go on as before":    {recentLetter, letters(6, 500), newSink, "works"},
		"a rare one recurs":       {earlier(1, time.Hour, time.Hour), letters(2, 500), newSink, "works"},
		"one becomes many":        {recentLetter, letters(200, 500), newSink, "failing: dead letters have become more"},
		"they began just before":  {earlier(1, time.Second/4, time.Hour), letters(200, 500), newSink, "works"},
		"they come in bursts":     {earlier(30, time.Minute, time.Hour), letters(200, 500), newSink, "works"},
		"a failed one is retried": {earlier(30, time.Minute, time.Minute), letters(200, 500), newSink, "failing: dead letters have become more"},
		"they become the rule":    {recentLetter, letters(50, 3), newSink, "failing: most events"},
	} {
		before, now := flowing(), flowing()
		c.before(&before)
		c.now(&now)
		if got := summary(verdict.Check(before, now, c.plan, time.Minute)); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestASourceThatReplacesABusyOneMustFindEventsInTime(t *testing.T) {
	plan := changing("stop", "keep", "")
	plan.Changes = append(plan.Changes, topologies.Change{Agent: "a", Category: kinds.Source, Name: "new", Action: topologies.Start})
	now := flowing()
	now.Agents[0].Sources[0].Name, now.Agents[0].Sources[0].Ledger = "new", agent.Ledger{}
	for elapsed, want := range map[time.Duration]string{time.Second: "pending", verdict.FirstEventTime: "failing"} {
		if got := summary(verdict.Check(flowing(), now, plan, elapsed)); !strings.HasPrefix(got, want) {
			t.Errorf("after %s: %s, want %s", elapsed, got, want)
		}
	}
	if got := summary(verdict.CheckComponents(flowing(), now, plan)); got != "works" {
		t.Errorf("as a rollback: %s, want works", got)
	}
	now.Agents[0].Sources[0].Kind = "journald"
	if got := summary(verdict.Check(flowing(), now, plan, time.Minute)); !strings.HasPrefix(got, "failing") {
		t.Errorf("a source of another kind: %s, want failing", got)
	}
	now.Agents[0].Sources = nil
	if got := summary(verdict.Check(flowing(), now, plan, time.Minute)); got != "works" {
		t.Errorf("a source that is only removed: %s", got)
	}
}

func TestABudgetIsANumberOrAPercentage(t *testing.T) {
	for text, want := range map[string]string{"": "3", "0": "0", "7": "7", "1%": "1", "100%": "10", "101%": "error", "-1": "error", "1.5": "error", "%": "error"} {
		got := "error"
		if b, err := verdict.ParseBudget(text); err == nil {
			got = fmt.Sprint(b.Of(10))
		}
		if got != want {
			t.Errorf("%q of 10 is %s, want %s", text, got, want)
		}
	}
}

func TestAChangeFailsIfItsSourceBeginsToRejectEvents(t *testing.T) {
	rejecting := func(rejected, events int64) verdict.Snapshot {
		s := flowing()
		if rejected > 0 {
			s.Agents[0].Sources[0].Rejections = []source.Rejections{{
				Interceptor: "fields", Code: "parse_failed", Events: events, Rejected: rejected,
				RecentEvents: events, RecentRejected: rejected, Failing: rejected >= 3 && 4*rejected >= events,
			}}
		}
		return s
	}
	oddLetter := rejecting(1, 500)
	oddLetter.Agents[0].Sources[0].Ledger.DeadLettered = 1
	oddLetter.Agents[0].Ledger.DeadLettered = 1
	nothingYet := flowing()
	nothingYet.Agents[0].Sources[0].Ledger = agent.Ledger{}
	fine, newPattern := flowing(), changing("restart", "keep", "interceptors.fields.pattern")
	for name, c := range map[string]struct {
		before, now verdict.Snapshot
		plan        topologies.Plan
		elapsed     time.Duration
		want        string
	}{
		"no line parses":           {fine, rejecting(50, 50), newPattern, time.Second, "failing: interceptor fields cannot parse 100 %"},
		"a third does not":         {fine, rejecting(30, 90), newPattern, time.Second, "failing"},
		"nor do a few lines":       {fine, rejecting(3, 3), newPattern, time.Minute, "failing"},
		"the first line is bad":    {fine, rejecting(1, 1), newPattern, time.Second, "pending"},
		"it stays the only one":    {fine, rejecting(1, 1), newPattern, time.Minute, "works"},
		"no line has come yet":     {fine, nothingYet, newPattern, time.Second, "pending"},
		"an odd line is a letter":  {fine, oddLetter, newPattern, time.Minute, "works"},
		"as many as before":        {rejecting(30, 100), rejecting(40, 100), newPattern, time.Minute, "works"},
		"the usual ones are first": {rejecting(30, 100), rejecting(4, 4), newPattern, time.Minute, "works"},
		"many more than before":    {rejecting(30, 100), rejecting(100, 100), newPattern, time.Minute, "failing"},
		"the source is unchanged":  {fine, rejecting(50, 50), changing("keep", "restart", ""), time.Minute, "works"},
		"a new source parses none": {verdict.Snapshot{}, rejecting(50, 50), changing("start", "start", ""), time.Second, "failing"},
	} {
		if got := summary(verdict.Check(c.before, c.now, c.plan, c.elapsed)); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestAFewUnusualDeadLettersProlongTheCheck(t *testing.T) {
	before, now := flowing(), flowing()
	before.LastLetter["a"] = before.At.Add(-time.Minute)
	now.Agents[0].Sinks[0].Ledger.DeadLettered = 3
	for elapsed, want := range map[time.Duration]string{time.Second: "pending", verdict.FirstEventTime: "works"} {
		if got := summary(verdict.Check(before, now, changing("keep", "restart", ""), elapsed)); !strings.HasPrefix(got, want) {
			t.Errorf("after %s: %s, want %s", elapsed, got, want)
		}
	}
}

func TestARollbackCountsWhatTheSourcesThatItReplacesFilteredOut(t *testing.T) {
	some := map[string]int64{"i1": 40, "selector": 2, "optional channel c2": 7}
	for _, c := range []struct {
		dropped        map[string]int64
		action         topologies.Action
		property, want string
	}{
		{some, topologies.Restart, "interceptors", "at least 42 events (i1: 40, selector: 2)"},
		{some, topologies.Stop, "", "sluice source rewind"},
		{some, topologies.Keep, "", ""},
		{nil, topologies.Restart, "selector.type", "before it started"},
		{nil, topologies.Restart, "batchSize", ""},
	} {
		s := flowing()
		s.Agents[0].Sources[0].Dropped = c.dropped
		got := ""
		for _, f := range verdict.FilteredBefore(s, changing(c.action, topologies.Restart, c.property)) {
			got += f.On("n1")
		}
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
