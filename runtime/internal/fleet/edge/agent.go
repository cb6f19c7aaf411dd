package edge

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/verdict"
)

// Node is what an Agent needs of the process that it runs in.
type Node struct {
	Deployments *deploy.Deployments
	// Describe returns the node's agents and problems, without rates.
	Describe func() fleet.Report
	Agents   func() []agent.Status
	Agent    func(name string) (*agent.Agent, bool)
	// Observe returns what a deployment is checked against.
	Observe func() verdict.Snapshot
	Peers   *peerhttp.Network
	Tree    *supervise.Tree
	// Drain is how long a removed agent may deliver nothing before it is stopped.
	Drain time.Duration
	// Policy is for admin.HostSummary.
	Policy string
}

// Agent is a real host: a Link with the topologies that it brings.
type Agent struct {
	*Link
	Topics *Topics
	Ledger *Ledger
	reconciler
	rates     rates
	loops     fleet.Loops
	started   atomic.Bool
	departure atomic.Pointer[departure] // nil until it stops
}

// NewAgent returns an agent that does nothing until Open and Start.
func NewAgent(c Config, version string, log *slog.Logger) *Agent {
	l, ledger := NewLink(c, version, log), newLedger(log)
	return &Agent{Link: l, Topics: NewTopics(l, ledger), Ledger: ledger, reconciler: reconciler{
		link: l, wake: make(chan struct{}, 1), turn: make(chan struct{}, 1),
		running: map[string]revision{}, saved: map[string]revision{}, deployed: map[string]deploy.Definition{}, refusals: map[string]string{},
		retiring: retiring{link: l, byTopology: map[string]revision{}, drains: map[string]*drain{}, abandoned: map[string]abandonedInput{}},
	}}
}

// Start runs the saved topologies and connects in the background. Only a host that has never
// joined under its name waits for the cluster: it has nothing to run, or may be a clone.
func (a *Agent) Start(ctx context.Context, n Node) error {
	a.node, a.retiring.node = n, n
	if err := a.Ledger.open(a.store, n.Agents); err != nil {
		return err
	}
	if err := a.loops.Start(n.Tree, "fleet-ledger", fleet.Every(checkpointEvery, a.Ledger.refresh)); err != nil {
		return err
	}
	if a.config.Local {
		a.started.Store(true)
		return a.startLink()
	}
	if err := cmp.Or(restore(a.store, topologiesKey, &a.saved), restore(a.store, stoppedKey, &a.stopped), restore(a.store, retiringKey, &a.retiring.byTopology)); err != nil {
		return err
	}
	renamed := a.renamed()
	if renamed {
		a.lastGood = a.onDisk()
	} else {
		a.pass(ctx)
	}
	if err := a.startLink(); err != nil {
		return err
	}
	select {
	case err := <-a.Joined():
		if err != nil {
			return err
		}
	case <-ctx.Done():
		return ctx.Err()
	}
	if renamed {
		a.pass(ctx)
	}
	a.started.Store(true)
	return a.loops.Start(n.Tree, "fleet-reconciler", a.reconcile)
}

func (a *Agent) startLink() error {
	return a.loops.Start(a.node.Tree, "fleet-link", func(run *supervise.Run) { a.Run(run.Ctx, a, run.Proceed) })
}

// Stop disconnects. It comes after the node has stopped, as its sinks drain through the link.
func (a *Agent) Stop() { a.loops.Stop() }

// Idle reports whether the host has nothing to run until the cluster gives it something.
func (a *Agent) Idle() bool { return !a.config.Local && len(a.Topologies()) == 0 }

// Accept implements Host.
func (a *Agent) Accept() net.Conn { return a.node.Peers.Accept() }

// Report implements Host.
func (a *Agent) Report() fleet.Report {
	d := a.departure.Load()
	if d != nil && d.final.Load() != nil {
		r := *d.final.Load()
		r.Time = time.Now()
		return r
	}
	r := a.describe()
	r.Stopping = d != nil
	a.rates.fill(&r)
	return r
}

// describe is Report without rates, and is safe for concurrent use.
func (a *Agent) describe() fleet.Report {
	versions := a.Topologies() // first, so that the health of an old version never counts for a new one
	r := a.node.Describe()
	r.Topologies, r.Time, r.Policy = slices.Clone(versions), time.Now(), a.node.Policy
	a.retiring.addTo(&r)
	a.trials.check(r.Topologies, a.node.Observe)
	a.reconciler.mu.Lock()
	r.LastGood = a.lastGood
	r.Filtered = a.filtered
	a.reconciler.mu.Unlock()
	a.Ledger.addTo(&r)
	if wait := a.Topics.throttled(); wait > 0 {
		r.Problems = append(r.Problems, admin.HostProblem{Path: "host", Reason: fmt.Sprintf("a produce quota holds up its sinks for %s; raise the producer_byte_rate of its principal", wait.Round(time.Second))})
	}
	if a.config.Local {
		for _, d := range a.node.Deployments.List() {
			r.Topologies = append(r.Topologies, admin.HostTopology{Name: d.Name})
		}
	}
	return r
}

// rateWindow is the least time that a rate is averaged over, once the host has run that long.
const rateWindow = 5 * time.Second

// rates turns the counters of successive reports into rates, by the monotonic clock.
type rates struct{ older, newer sample }

type sample struct {
	at     time.Time
	counts map[[3]string][2]int64
}

func (m *rates) fill(r *fleet.Report) {
	now := sample{r.Time, map[[3]string][2]int64{}}
	if now.at.Sub(m.newer.at) >= rateWindow {
		m.older, m.newer = m.newer, now
	}
	if m.older.at.IsZero() {
		m.older.at = now.at
	}
	seconds := max(now.at.Sub(m.older.at), time.Second).Seconds()
	for _, a := range r.Agents {
		for i := range a.Components {
			c := &a.Components[i]
			key := [3]string{a.Name, c.Category, c.Name}
			was := m.older.counts[key]
			now.counts[key] = [2]int64{c.In, c.Out}
			c.InRate, c.OutRate = float64(max(c.In-was[0], 0))/seconds, float64(max(c.Out-was[1], 0))/seconds
			switch c.Category {
			case "source":
				r.InRate += c.InRate
			case "sink":
				r.OutRate += c.OutRate
			}
		}
	}
}

// SavedDefinitions returns what a stopped host will run at its next start. Another store has none.
func SavedDefinitions(s Store) ([]deploy.Definition, error) {
	var host identity
	var saved map[string]revision
	if err := cmp.Or(restore(s, identityKey, &host), restore(s, topologiesKey, &saved)); err != nil {
		return nil, err
	}
	var definitions []deploy.Definition
	for _, r := range saved {
		definitions = append(definitions, r.definition(host.Name))
	}
	return definitions, nil
}
