package edge

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
)

const (
	ledgerKey       = "fleet-ledger"
	checkpointEvery = 5 * time.Second
)

// Ledger is a host's part of the fleet's ledger. It outlives components, agents and the process.
type Ledger struct {
	log    *slog.Logger
	topics topicCounts

	mu       sync.Mutex // held while a status is taken, so that statuses count in order
	store    Store      // nil before open
	running  func() []agent.Status
	accounts map[string]*account // by the state name of the agent
	saved    []byte
	failing  bool
}

// checkpoint is the stored form of a Ledger.
type checkpoint struct {
	Agents map[string]*account `json:"agents"`
	Topics recordsBySink       `json:"topics"`
}

func newLedger(log *slog.Logger) *Ledger {
	return &Ledger{log: log, accounts: map[string]*account{}, topics: topicCounts{records: recordsBySink{}}}
}

func (l *Ledger) open(store Store, running func() []agent.Status) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var c checkpoint
	if err := restore(store, ledgerKey, &c); err != nil {
		return err
	}
	l.store, l.running = store, running
	maps.Copy(l.accounts, c.Agents)
	for topic, sinks := range c.Topics { // the sinks of local files have begun to count
		for sink, records := range sinks {
			if sink == otherSinks {
				l.topics.AddRecords(topic, records)
			} else {
				l.topics.SetRecords(sink, topic, records)
			}
		}
	}
	return nil
}

// refresh keeps the checkpoint fresh between reports, and while the cluster is away.
func (l *Ledger) refresh(context.Context) { l.addTo(new(fleet.Report)) }

// Account is for agent.Env.
func (l *Ledger) Account(status func() agent.Status) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.store != nil {
		l.update(status())
	}
}

// update returns the topics' counts that it has stored.
func (l *Ledger) update(agents ...agent.Status) recordsBySink {
	for _, s := range agents {
		name := stateName(s)
		if l.accounts[name] == nil {
			l.accounts[name] = &account{Logs: map[string]logState{}}
		}
		l.accounts[name].update(s)
	}
	topics := l.topics.snapshot()
	text, err := json.Marshal(checkpoint{l.accounts, topics})
	if err == nil && !bytes.Equal(text, l.saved) {
		err = save(l.store, ledgerKey, json.RawMessage(text))
	}
	if err == nil {
		l.saved = text
	} else if !l.failing {
		l.log.Warn("cannot store the ledger; retrying", "err", err)
	}
	l.failing = err != nil
	return topics
}

// addTo stores what it reports, so that no crash takes back a count that the cluster has seen.
func (l *Ledger) addTo(r *fleet.Report) {
	l.mu.Lock()
	defer l.mu.Unlock()
	agents := l.running()
	r.Topics = l.update(agents...).byTopic()
	runs := map[string]bool{}
	for _, s := range agents {
		runs[stateName(s)] = true
		for _, c := range s.Channels {
			if c.State == agent.Stopped { // the agent reports that problem itself
				r.Stranded += c.Size
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(l.accounts)) {
		a := l.accounts[name]
		ledger := a.ledger(runs[name])
		if r.Ledger.Add(ledger); !runs[name] && !a.isRenaming() && ledger.Held > 0 {
			r.Stranded += ledger.Held
			r.Problems = append(r.Problems, admin.HostProblem{Path: "agent/" + cmp.Or(a.Name, name), Reason: fmt.Sprintf("does not run, and its channels hold %d events; deploy it again to deliver them", ledger.Held)})
		}
	}
}

// sum is the ledger as the agents left it when they stopped. Memory channels hold only what is read again.
func (l *Ledger) sum() (all agent.Ledger) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, a := range l.accounts {
		all.Add(a.ledger(false))
		for _, s := range a.shares {
			all.Add(agent.Ledger{Received: s.replayed, Held: s.replayed})
		}
	}
	return all
}

// recordsBySink counts acknowledged records, by topic and then by the state names AGENT/SINK.
type recordsBySink map[string]map[string]int64

func (r recordsBySink) byTopic() map[string]int64 {
	sums := map[string]int64{}
	for topic, sinks := range r {
		for _, records := range sinks {
			sums[topic] += records
		}
	}
	return sums
}

// otherSinks stands for all sinks that store no totals of their own.
const otherSinks = ""

// topicCounts has its own lock, so that no sink waits for a checkpoint.
type topicCounts struct {
	mu      sync.Mutex
	records recordsBySink
}

// AddRecords counts the records of one delivery.
func (t *topicCounts) AddRecords(topic string, records int64) {
	t.change(otherSinks, topic, func(was int64) int64 { return was + records })
}

// SetRecords takes the total that a sink has stored.
func (t *topicCounts) SetRecords(sink, topic string, total int64) {
	t.change(sink, topic, func(was int64) int64 { return max(was, total) })
}

func (t *topicCounts) change(sink, topic string, next func(int64) int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.records[topic] == nil {
		t.records[topic] = map[string]int64{}
	}
	t.records[topic][sink] = next(t.records[topic][sink])
}

func (t *topicCounts) snapshot() recordsBySink {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := recordsBySink{}
	for topic, sinks := range t.records {
		all[topic] = maps.Clone(sinks)
	}
	return all
}
