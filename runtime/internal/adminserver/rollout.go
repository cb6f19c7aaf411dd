package adminserver

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/verdict"
	"github.com/sluicehq/sluice/topologies"
)

const (
	// deployWaitMax is the longest that a deployment may wait for its components.
	deployWaitMax = 10 * time.Minute
	// rolloutSteady is how long new components must run, so that one which fails at once is seen.
	rolloutSteady = time.Second
	rolloutPoll   = 250 * time.Millisecond
)

// deployOptions reads the query of a deployment or a rollback, or refuses the request.
func deployOptions(w http.ResponseWriter, r *http.Request, peers *peerhttp.Network) (deploy.Options, bool) {
	o := deploy.Options{IfRevision: r.URL.Query().Get("ifRevision")}
	o.Check = func(t *topologies.Topology, plan topologies.Plan) error {
		return authorize(w, deployment{r.Context(), t, plan})
	}
	if !r.URL.Query().Has("wait") {
		return o, true
	}
	wait, err := time.ParseDuration(r.URL.Query().Get("wait"))
	if err != nil || wait < 0 || wait > deployWaitMax {
		refuse(w, http.StatusBadRequest, fmt.Errorf("wait is a duration from 0 to %s, such as 30s", deployWaitMax))
		return o, false
	}
	if o.NoWait = wait == 0; !o.NoWait {
		q := peerhttp.Request{Caller: callerOf(w), Path: "/api/v1/status"}
		ask := func(ctx context.Context) (nodes []admin.Status) {
			for _, reply := range peerhttp.AskAll[admin.Status](ctx, peers, askNodesMax, q) {
				if reply.Err == nil {
					nodes = append(nodes, reply.Value)
				}
			}
			return nodes
		}
		budget, _ := verdict.ParseBudget(r.URL.Query().Get("failureBudget")) // withChange has checked it
		rollback := strings.HasSuffix(r.URL.Path, "/topology/rollback")
		o.Confirm = rolloutWatch{limit: wait, nodes: ask, before: snapshotsOf(ask(r.Context())), budget: budget, rollback: rollback}.confirm
	}
	return o, true
}

// rolloutWatch waits until the components that a deployment starts run on all their nodes.
type rolloutWatch struct {
	limit    time.Duration
	nodes    func(context.Context) []admin.Status // of those that answer
	before   map[string]verdict.Snapshot          // by node
	budget   verdict.Budget
	rollback bool
}

// confirm gives up early on a component that keeps failing: what it replaced is stopped meanwhile.
func (w rolloutWatch) confirm(ctx context.Context, r deploy.Rollout) error {
	start := time.Now()
	lastProblem, lastHope := start, start
	for {
		p := progress{Rollout: r, start: start, before: w.before, budget: w.budget, rollback: w.rollback}
		p.look(w.nodes(ctx))
		now := time.Now()
		if len(p.problems) > 0 {
			lastProblem = now
		}
		if !p.failing {
			lastHope = now
		}
		switch {
		case p.superseded:
			return fmt.Errorf("%w while this deployment waited; see sluice topology history", deploy.ErrConflict)
		case len(p.problems) == 0 && (!p.fresh || now.Sub(lastProblem) >= rolloutSteady):
			p.warn()
			return nil
		case len(p.problems) > 0 && (p.failed || now.Sub(lastHope) >= w.limit/3 || now.Sub(start) >= w.limit):
			lines := slices.Concat([]string{fmt.Sprintf("not running after %s:", now.Sub(start).Round(time.Second))}, p.problems, p.held)
			// The text does not say that the configuration is wrong: the cause may be a port or a peer.
			return admin.NewError(strings.Join(lines, "\n  "), admin.ErrBadConfig)
		}
		if !backoff.Sleep(ctx, rolloutPoll) {
			return ctx.Err()
		}
	}
}

// progress is how far a rollout is at one moment.
type progress struct {
	deploy.Rollout
	start    time.Time
	before   map[string]verdict.Snapshot
	budget   verdict.Budget
	rollback bool

	problems []string          // why it is not done
	asBefore []string          // of the agent in hand, on each node where it fails as it did before
	held     []string          // the events that undoing it would leave behind
	warnings map[string]string // by component; they do not hold it up
	// fresh: some component is new. failing: one waits for a retry. failed: one is not retried.
	fresh, failing, failed, superseded bool
}

func (p *progress) look(nodes []admin.Status) {
	p.warnings = map[string]string{}
	if p.Version == 0 && len(nodes) == 1 {
		for _, a := range nodes[0].Agents {
			p.components(nodes[0], a, false)
			p.spendBudget(1)
		}
		return
	}
	var newest deploy.Deployed
	for _, n := range nodes {
		if d := p.on(n); d.Version > newest.Version {
			newest = d
		}
	}
	if p.superseded = newest.Version > p.Version; newest.Version < p.Version || len(nodes) == 0 {
		p.problems = append(p.problems, "no node that has this version answers")
		return
	}
	for _, name := range newest.Agents {
		if _, edge := newest.Selectors[name]; edge { // the fleet has a rollout of its own
			continue
		}
		hosts := slices.DeleteFunc(slices.Clone(newest.Nodes[name]), func(h deploy.Host) bool { return h.State == "fenced" || h.State == "gone" })
		for _, c := range p.Plan.Changes {
			switch {
			case c.Agent != name || !verdict.Begins(c):
			case len(hosts) == 0:
				p.problems = append(p.problems, c.Part()+": no node that may run it is up")
			case len(hosts) < len(newest.Nodes[name]):
				p.warnings[c.Part()] = "not running on the nodes that are down"
			}
		}
		for _, h := range hosts {
			p.host(name, h, nodes)
		}
		p.spendBudget(len(hosts))
	}
}

// on is the topology as a node reports it.
func (p *progress) on(n admin.Status) deploy.Deployed {
	if i := slices.IndexFunc(n.Deployed, func(d deploy.Deployed) bool { return d.Name == p.Name }); i >= 0 {
		return n.Deployed[i]
	}
	return deploy.Deployed{}
}

// host looks at one instance of the agent called name.
func (p *progress) host(name string, h deploy.Host, nodes []admin.Status) {
	problem := func(why string) {
		p.problems = append(p.problems, fmt.Sprintf("agent/%s on %s: %s", name, h.Name, why))
	}
	at := slices.IndexFunc(nodes, func(n admin.Status) bool { return n.Kafka != nil && n.Kafka.Broker == h.Node })
	if at < 0 {
		problem("the node does not answer")
		return
	}
	n := nodes[at]
	d, i := p.on(n), slices.IndexFunc(n.Agents, func(a agent.Status) bool { return a.Name == name })
	switch {
	case d.ReloadError != "" && (d.Down || d.ReloadFailed.After(p.start)):
		p.failing = true
		problem(d.ReloadError)
	case d.Version < p.Version || i < 0:
		problem(cmp.Or(d.ReloadError, "the node has not started this version yet"))
	default:
		moved := len(p.Plan.Changes) > 0 && len(p.Before[name]) > 0 && !slices.ContainsFunc(p.Before[name], func(was deploy.Host) bool { return was.Node == h.Node })
		p.components(n, n.Agents[i], moved)
	}
}

// components checks the change of a on n. If a has moved there, all its components are new.
func (p *progress) components(n admin.Status, a agent.Status, moved bool) {
	plan := topologies.Plan{Changes: slices.Clone(p.Plan.Changes), Edits: p.Plan.Edits}
	for i, c := range plan.Changes {
		if moved && c.Agent == a.Name && c.Action != topologies.Stop {
			plan.Changes[i].Action = topologies.Start
		}
	}
	now := snapshotOf(n)
	now.Agents = []agent.Status{a}
	var v verdict.Verdict
	if p.rollback {
		v = verdict.CheckComponents(p.before[n.Node], now, plan)
	} else {
		v = verdict.Check(p.before[n.Node], now, plan, time.Since(p.start))
	}
	describe := func(f verdict.Finding) string { return fmt.Sprintf("%s on %s: %s", f.Path, n.Node, f.Reason) }
	for _, f := range slices.Concat(v.Failing, v.Pending) {
		p.problems = append(p.problems, describe(f))
		p.failing, p.failed = p.failing || f.State == agent.Backoff, p.failed || f.State == agent.Failed
	}
	if len(v.AsBefore) > 0 {
		p.asBefore = append(p.asBefore, describe(v.AsBefore[0]))
	}
	for _, f := range v.AsBefore {
		p.warnings[f.Path] = fmt.Sprintf("not running on %s, as before: %s", n.Node, f.Reason)
	}
	for _, f := range v.Unrelated {
		p.warnings[f.Path] = fmt.Sprintf("unchanged, and not running on %s: %s", n.Node, f.Reason)
	}
	for _, f := range v.Paused {
		p.warnings[f.Path] = fmt.Sprintf("not checked on %s: %s", n.Node, f.Reason)
	}
	p.noteHeld(n, a, plan)
	for _, f := range verdict.FilteredAfter(now, plan) {
		p.held = append(p.held, f.On(n.Node))
	}
}

// spendBudget lets an agent pass nodes on which it fails as before, if another of its instances checks the change.
func (p *progress) spendBudget(instances int) {
	if len(p.asBefore) > min(p.budget.Of(instances), instances-1) && len(p.asBefore) > 0 {
		p.problems, p.failing = append(p.problems, p.asBefore...), true
	}
	p.asBefore = nil
}

// noteHeld notes whether a has new components, and what its new channels hold.
func (p *progress) noteHeld(n admin.Status, a agent.Status, plan topologies.Plan) {
	for _, c := range plan.Changes {
		if c.Agent != a.Name || !verdict.Begins(c) {
			continue
		}
		p.fresh = true
		for _, ch := range a.Channels {
			if c.Category != "channel" || ch.Name != c.Name || ch.Size == 0 {
				continue
			}
			outcome := "what its sinks do not deliver now becomes dead letters, unless the source is replayable"
			if ch.Durable {
				outcome = "they are kept, and delivered whenever a channel of that name runs"
			}
			p.held = append(p.held, fmt.Sprintf("%s on %s holds %d events: %s", c.Part(), n.Node, ch.Size, outcome))
		}
	}
}

func (p *progress) warn() {
	for i := range p.Plan.Changes {
		if c := &p.Plan.Changes[i]; p.warnings[c.Part()] != "" {
			c.Warning = strings.TrimPrefix(c.Warning+"; "+p.warnings[c.Part()], "; ")
		}
	}
}

func snapshotsOf(nodes []admin.Status) map[string]verdict.Snapshot {
	all := map[string]verdict.Snapshot{}
	for _, n := range nodes {
		all[n.Node] = snapshotOf(n)
	}
	return all
}

func snapshotOf(n admin.Status) verdict.Snapshot {
	s := verdict.Snapshot{At: time.Now(), Agents: n.Agents, NotRunning: map[string]verdict.Finding{}, LastLetter: map[string]time.Time{}}
	for _, r := range n.Reasons() {
		if _, known := s.NotRunning[r.Part]; r.Blocks && !known {
			s.NotRunning[r.Part] = verdict.Finding{Path: r.Part, Reason: r.Reason, State: r.State}
		}
	}
	for _, q := range n.DeadLetterQueues {
		if q.Letters > 0 && q.Modified.After(s.LastLetter[q.Agent]) {
			s.LastLetter[q.Agent] = q.Modified
		}
	}
	return s
}

// noteNotRunning tells each deployed topology of s which of its components keep the node from being ready.
func noteNotRunning(s *admin.Status) {
	for _, r := range s.Reasons() {
		for i := range s.Deployed {
			d := &s.Deployed[i]
			if r.Blocks && slices.ContainsFunc(d.Agents, func(a string) bool { return strings.HasPrefix(r.Part+"/", "agent/"+a+"/") }) {
				d.NotRunning = append(d.NotRunning, fmt.Sprintf("%s on %s: %s", r.Part, s.Node, r.Reason))
			}
		}
	}
}

// statuses asks all nodes. It comes before a rollback, which ends the counts of the sources that it replaces.
func statuses(w http.ResponseWriter, r *http.Request, peers *peerhttp.Network) []peerhttp.Reply[admin.Status] {
	return peerhttp.AskAll[admin.Status](r.Context(), peers, askNodesMax, peerhttp.Request{Caller: callerOf(w), Path: "/api/v1/status"})
}

// addFiltered tells back what those sources had filtered out.
func addFiltered(back *deploy.RolledBack, before []peerhttp.Reply[admin.Status]) {
	for _, reply := range before {
		if reply.Err != nil {
			back.NotRestored = append(back.NotRestored, fmt.Sprintf("any events that were filtered out on %s, which did not answer", reply.Node.Name))
			continue
		}
		for _, f := range verdict.FilteredBefore(snapshotOf(reply.Value), back.Plan) {
			back.Filtered += f.Events
			back.NotRestored = append(back.NotRestored, f.On(reply.Value.Node))
		}
	}
}
