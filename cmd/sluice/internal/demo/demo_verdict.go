package demo

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/text/plural"
)

// verdict is how a demo ended.
type verdict struct {
	Written    int          `json:"written"`
	Lost       int          `json:"lost"`
	Duplicates int          `json:"duplicates"`
	Foreign    int          `json:"foreign"` // records in the topic that nobody wrote
	Kills      int          `json:"kills"`
	Back       int          `json:"back"` // of the parts killed
	Ledger     agent.Ledger `json:"ledger"`
	Topic      topicLedger  `json:"topic"`
	Balanced   bool         `json:"balanced"`
	Good       bool         `json:"good"`
	Dir        string       `json:"dir,omitempty"` // where everything is kept
	Nodes      int          `json:"nodes"`
	Hosts      int          `json:"hosts,omitempty"`
}

func (v verdict) String() string {
	word, balance, kept, victim := "good", "the ledger balances", "", "component"
	if v.Nodes > 1 {
		victim = "node"
	}
	if v.Hosts > 0 {
		victim = "part"
	}
	if !v.Good {
		word = "BAD"
	}
	if !v.Balanced {
		balance = fmt.Sprintf("the ledger does not balance: agent %+v, topic %+v", v.Ledger, v.Topic)
	}
	if v.Foreign > 0 {
		balance += fmt.Sprintf("; %d records that the load did not write", v.Foreign)
	}
	if v.Dir != "" {
		kept = "; kept in " + v.Dir
	}
	return fmt.Sprintf("verdict: %s: written %d, stored %d, read by the group %d, lost %d duplicates %d; %s killed, %d came back; %s%s",
		word, v.Written, v.Topic.Stored, v.Topic.Committed, v.Lost, v.Duplicates, plural.Count(v.Kills, victim), v.Back, balance, kept)
}

// finishWait is how long the agent and the group have for what is left when the
// load ends.
const finishWait = 30 * time.Second

// finish ends the load, waits for the last line, counts every record of the
// topic, and stops the node.
func (d *demo) finish() (v verdict, err error) {
	if d.cluster != nil {
		defer func() { err = errors.Join(err, d.cluster.end()) }()
	}
	written, err := d.load.finish()
	if err != nil {
		return verdict{}, d.abort(err)
	}
	deadline := time.After(finishWait)
	look := time.NewTicker(20 * time.Millisecond)
	defer look.Stop()
waiting:
	for d.watched != nil || d.cluster != nil && d.cluster.away() || d.counts().delivered < int64(written) || !d.hosts.settled() ||
		d.daemon.Node().Reporter.Status().Ledger.Held > 0 {
		select {
		case <-deadline:
			break waiting
		case line := <-d.news():
			d.out.line("  %s", line)
		case <-look.C:
			d.lookForVictim()
		}
	}
	d.lookForVictim()
	l, hostsSettled := d.daemon.Node().Reporter.Status().Ledger, d.hosts.settled()
	own := int64((written + d.f.Hosts) / (d.f.Hosts + 1)) // the lines of app.log
	ctx, cancel := context.WithTimeout(context.Background(), finishWait)
	defer cancel()
	t, topic, err := d.topic.finish(ctx)
	if err != nil {
		return verdict{}, d.abort(err)
	}
	if err := d.daemon.Stop(ctx); err != nil {
		return verdict{}, err
	}
	v = verdict{Nodes: d.f.Nodes, Hosts: d.f.Hosts, Written: written, Lost: len(t.Lost(written, nil)), Duplicates: t.Duplicates(), Foreign: t.foreign + max(len(t.First)-written, 0),
		Kills: d.kills, Back: d.back + d.hosts.back, Ledger: l, Topic: topic}
	v.Balanced = l.Unaccounted == 0 && l.Held == 0 && l.Received == own && l.Delivered == own && hostsSettled &&
		topic.Stored == int64(written) && topic.Lag == 0
	v.Good = v.Lost == 0 && v.Duplicates == 0 && v.Foreign == 0 && v.Balanced && v.Kills == v.Back
	if d.f.Keep || !v.Good { // its logs say why
		v.Dir = d.dir
	}
	return v, nil
}
