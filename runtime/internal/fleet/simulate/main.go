// Command simulate runs many edge hosts in one process, for benchmarks and the console's tests.
// They join, report and take deployments as real hosts do, but run nothing and invent their statistics.
//
// Host i is called sim-NNNN, and has the labels role=rN, with N = i mod roles, and dc=ams or dc=fra.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/runtime/internal/fleet/edge"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/kinds"
	"github.com/sluicehq/sluice/topologies/load"
)

func main() {
	join, tokenFile := flag.String("join", "", "the nodes' --fleet addresses"), flag.String("token-file", "", "file with a join token")
	hosts, first := flag.Int("hosts", 200, "number of hosts"), flag.Int("first", 0, "number of the first host")
	roles, failing := flag.Int("roles", 1, "number of roles"), flag.Int("failing", 0, "number of hosts whose sinks fail once a rollout is done")
	version := flag.String("version", "", "the version that the hosts report; another than the cluster's is a warning")
	flag.Parse()
	var all task.Group
	for i := *first; i < *first+*hosts; i++ {
		h := &host{rate: float64(50 + i%200), failing: i-*first < *failing}
		h.link = edge.NewLink(edge.Config{
			Addresses: strings.Split(*join, ","), TokenFile: *tokenFile, Name: fmt.Sprintf("sim-%04d", i),
			Labels: map[string]string{"role": fmt.Sprint("r", i%*roles), "dc": []string{"ams", "fra"}[i / *roles % 2]},
		}, *version, slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})))
		if err := h.link.Open(noStore{}); err != nil {
			log.Fatal(err)
		}
		all.Start(func() { h.link.Run(context.Background(), h, func() bool { return true }) })
	}
	all.Wait()
}

type noStore struct{}

func (noStore) Get([]byte) ([]byte, bool, error) { return nil, false, nil }
func (noStore) Do(*persistence.Write) error      { return nil }

var started = time.Now()

type host struct {
	link    *edge.Link
	rate    float64
	failing bool
	report  fleet.Report
}

func (*host) Offline()         {}
func (*host) Accept() net.Conn { return nil }

func (h *host) Assign(_ map[string]string, assigned []fleet.Assignment) {
	h.report = fleet.Report{}
	for _, t := range assigned {
		if len(t.Agents) == 0 {
			continue
		}
		h.report.Topologies = append(h.report.Topologies, admin.HostTopology{Name: t.Topology, Version: t.Version})
		for _, a := range t.Agents {
			parsed, _, err := load.Read([]flume.File{{Name: "agent.yaml", Data: []byte(a.Files[0])}}, load.Options{})
			if err != nil {
				log.Fatal(err)
			}
			h.add(t.Topology, parsed.Agents[0], h.failing && !t.Trial)
		}
	}
	h.link.Changed()
}

func (h *host) add(topology string, defined topologies.Agent, fails bool) {
	healthy := fleet.Condition{State: agent.Running, Health: fleet.OK}
	a := fleet.Agent{Topology: topology, Name: defined.Name, Condition: healthy}
	for _, d := range slices.Concat(defined.Sources, defined.Channels, defined.Sinks) {
		c := fleet.Component{Category: string(d.Kind.Category), Name: d.Name, Kind: d.Kind.Name, Condition: healthy, Channels: d.Channels,
			Topics: strings.Fields(d.Settings.String("kafka.topic")), Capacity: d.Settings.Int64("capacity"), InRate: h.rate, OutRate: h.rate}
		if fails && d.Kind.Category == kinds.Sink {
			c.Condition, c.OutRate = fleet.Condition{State: agent.Backoff, Health: fleet.Error, Reason: "simulated failure: <b>connection refused</b>"}, 0
			a.Health, a.Reason = c.Health, c.Reason
			h.report.Problems = append(h.report.Problems, admin.HostProblem{Path: "agent/" + a.Name + "/sink/" + c.Name, Reason: c.Reason, Error: true})
		}
		a.Components = append(a.Components, c)
	}
	h.report.Agents = append(h.report.Agents, a)
}

func (h *host) Report() fleet.Report {
	r, events := h.report, int64(h.rate*time.Since(started).Seconds())
	r.Time = time.Now()
	for i := range r.Agents {
		a := &r.Agents[i]
		a.Ledger = agent.Ledger{Received: events, Held: events}
		if r.InRate += h.rate; a.Health == fleet.OK {
			a.Ledger.Held, a.Ledger.Delivered, r.OutRate = 0, events, r.OutRate+h.rate
		}
		r.Ledger.Add(a.Ledger)
		for k := range a.Components {
			c := &a.Components[k]
			c.In, c.Out, c.Size = events, a.Ledger.Delivered, min(a.Ledger.Held, c.Capacity)
		}
	}
	r.AddComponents(r.Agents)
	return r
}
