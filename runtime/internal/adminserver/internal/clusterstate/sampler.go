package clusterstate

import (
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/admin"
)

// Sampler turns a node's own counters into Figures. It asks no other node. One goroutine uses it.
type Sampler struct {
	o Options

	// The previous reading.
	at         time.Time
	components map[string]componentCounters
	hostErrors map[string]int64
	ends       map[ledPartition]int64
}

type componentCounters struct{ in, out, errors int64 }

type ledPartition struct {
	topicUUID string
	index     int32
}

// Sampler returns one for c's node, whose counters it takes to be 0 now.
func (c *Collector) Sampler() *Sampler { return &Sampler{o: c.o, at: time.Now()} }

// definitionID names the sum of a component's instances.
func definitionID(topology, path string) string { return "topology:" + topology + ":" + path }

// Sample returns the statistics since the previous call, by ID. lags are those of the groups that
// the node coordinates, by topic.
func (s *Sampler) Sample(lags map[string]int64) map[string]Figures {
	local, now := s.o.Local(), time.Now()
	seconds := float32(max(now.Sub(s.at), time.Second).Seconds())
	s.at = now
	stats := map[string]Figures{}
	agents, _ := describeAgents(local, now)
	node := s.addAgents(stats, agents, seconds)
	if s.o.Fleet != nil {
		s.addHosts(stats)
	}
	if b := s.o.Broker(); b != nil {
		node.In = s.addTopics(stats, b.Catalog, b.Leaders, lags, seconds)
	}
	node.Bytes = float32(max(0, local.Node.DiskTotal-local.Node.DiskFree))
	stats[nodeID(local.Node.Name)] = node
	return stats
}

// growth takes a counter that has fallen to have started again from 0.
func growth(was, is int64) float32 {
	if is < was {
		was = 0
	}
	return float32(is - was)
}

// addAgents returns the agents' share of the node's statistics.
func (s *Sampler) addAgents(stats map[string]Figures, agents []admin.AgentState, seconds float32) (node Figures) {
	counters := make(map[string]componentCounters, len(s.components))
	for _, a := range agents {
		for _, c := range a.Components {
			was := s.components[c.ID]
			counters[c.ID] = componentCounters{c.In, c.Out, c.Errors}
			f := Figures{
				In: growth(was.in, c.In) / seconds, Out: growth(was.out, c.Out) / seconds,
				Backlog: float32(backlog(&a, &c)), Errors: growth(was.errors, c.Errors),
			}
			sum := definitionID(a.Topology, c.Path)
			stats[sum] = stats[sum].plus(f)
			switch c.Category {
			case Source:
				node.Errors += f.Errors
			case Channel: // its errors are those of its sources and sinks
				node.Backlog += f.Backlog
			case Sink:
				node.Out, node.Errors = node.Out+f.Out, node.Errors+f.Errors
			}
		}
	}
	s.components = counters
	return node
}

// addHosts takes the rates that the connected hosts report, since reports and samples are out of
// step. The errors that a host had before it came to this node do not count.
func (s *Sampler) addHosts(stats map[string]Figures) {
	errors := make(map[string]int64, len(s.hostErrors))
	for reported := range s.o.Fleet.HostAgents() {
		a := hostAgent(reported)
		for _, c := range a.Components {
			f := Figures{In: float32(c.InRate), Out: float32(c.OutRate), Backlog: float32(backlog(a, &c))}
			if was, ok := s.hostErrors[c.ID]; ok {
				f.Errors = growth(was, c.Errors)
			}
			sum := definitionID(a.Topology, c.Path)
			errors[c.ID], stats[sum] = c.Errors, stats[sum].plus(f)
		}
	}
	s.hostErrors = errors
}

// addTopics returns the rate of the partitions that the node leads. A partition has no rate in the
// interval in which its leader changes.
func (s *Sampler) addTopics(stats map[string]Figures, catalog *broker.Catalog, leaders *broker.Leaders, lags map[string]int64, seconds float32) (written float32) {
	ends := make(map[ledPartition]int64, len(s.ends))
	for _, t := range catalog.Controller().Image().Topics() {
		f, uuid, leads := Figures{Backlog: float32(lags[t.Name])}, t.ID.String(), false
		for i := range t.Partitions {
			id := partition.ID{Topic: t.Name, Index: int32(i)}
			if leader, _, inSync, _ := leaders.Leadership(id); leader < 0 || len(inSync) < len(t.Partitions[i].Replicas) {
				f.Errors++
			}
			ref, err := catalog.Partition(id)
			if err != nil || !ref.Leading() {
				continue
			}
			key, end := ledPartition{uuid, id.Index}, int64(ref.HighWatermark())
			if was, ok := s.ends[key]; ok {
				f.In += float32(ref.Gaps(record.Offset(was), time.Time{}).Count(was, end)) / seconds
			}
			ends[key], f.Bytes, leads = end, f.Bytes+float32(ref.DiskBytes()), true
		}
		if leads || f != (Figures{}) {
			stats[topicID(t.Name)] = f
		}
		written += f.In
	}
	s.ends = ends
	return written
}
