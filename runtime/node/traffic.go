package node

import (
	"context"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/internal/nodestats"
	"github.com/sluicehq/sluice/runtime/kafka"
	"github.com/sluicehq/sluice/runtime/transport"
)

func (r *reporter) Traffic(ctx context.Context) (t nodestats.Traffic) {
	t.Logins, t.Scrub = r.security.loginCounts(), r.scrub.status(r.kafka.Tiering.ScrubStats())
	t.Tier = r.kafka.Tiering.Status()
	t.Memory, t.TLS = r.kafka.memoryUse(), r.security.tlsStatus()
	if s := r.kafka.served.Load(); s != nil {
		t.Requests = requestTimes(s.kafka)
		t.Broker = brokerSnapshot(s, &r.kafka.requests)
		if r.security.Authorizer != nil {
			t.Denials = new(r.kafka.agentAccess.denials.Count())
		}
		t.Compaction = new(s.broker.Placement.CompactionStats())
		t.Shares = s.broker.Coordination.Share().ArchiveStats()
		now := time.Now()
		for _, l := range s.broker.LagReader.Lags(ctx) {
			lag := nodestats.GroupLag{Group: l.Group, Topic: l.ID.Topic, Partition: l.ID.Index, Records: l.Records}
			if l.Since > 0 {
				lag.Seconds = max(0, now.Sub(time.UnixMilli(l.Since)).Seconds())
			}
			t.Lags = append(t.Lags, lag)
		}
	}
	if r.cluster.meeting != nil {
		f := r.cluster.meeting.transport.Figures()
		t.Peers, t.Refused = r.cluster.peerTraffic(f.Peers), map[string]uint64{}
		for reason, count := range f.Refused {
			t.Refused[transport.Reason(reason).String()] = count
		}
	}
	return t
}

// requestTimes are those of all servers of the node together.
func requestTimes(servers []*kafka.Server) (all []nodestats.RequestTimes) {
	at := map[string]int{}
	for _, server := range servers {
		for _, times := range server.Times() {
			i, ok := at[times.API]
			if !ok {
				i = len(all)
				at[times.API] = i
				all = append(all, nodestats.RequestTimes{API: times.API, Within: map[float64]uint64{}})
			}
			all[i].Count += uint64(times.Count)
			all[i].Seconds += times.Sum.Seconds()
			for k, bound := range kafka.TimesWithin {
				all[i].Within[bound.Seconds()] += uint64(times.Within[k])
			}
		}
	}
	return all
}

// peerTraffic is that with the other members of the cluster, also with those that were
// never heard. A node that was removed is none, whatever was heard of it.
func (m *membership) peerTraffic(figures []transport.PeerFigures) (all []nodestats.PeerTraffic) {
	b := m.Broker()
	if b == nil {
		return nil
	}
	heard, throttled := map[int32]transport.PeerFigures{}, b.Placement.ThrottledBytes()
	for _, p := range figures {
		heard[p.Node] = p
	}
	for _, member := range b.Catalog.Controller().Image().Brokers {
		if member.Node == b.Catalog.Node() || member.State == controller.Gone {
			continue
		}
		p := heard[member.Node]
		peer := nodestats.PeerTraffic{Node: nameOf(member), Up: p.Up, Direct: p.Line, RoundTripSeconds: p.RoundTrip.Seconds(), ThrottledBytes: throttled[member.Node]}
		for l, lane := range p.Lanes {
			peer.Lanes = append(peer.Lanes, nodestats.LaneTraffic{
				Lane: transport.Lane(l).String(), Sent: lane.BytesOut, Received: lane.BytesIn, Dropped: lane.Dropped, InFlight: lane.InFlight,
			})
		}
		all = append(all, peer)
	}
	return all
}

func (ks *kafkaService) memoryUse() *nodestats.MemoryUse {
	stats := ks.memory.Stats()
	use := &nodestats.MemoryUse{Pools: map[string]nodestats.MemoryPool{}, Spills: stats.Spills, Evictions: stats.Evictions, InvalidBatches: stats.InvalidBatches}
	use.FetchedBytes, use.ZeroCopyBytes, use.VerifiedBytes = stats.FetchedBytes, stats.ZeroCopyBytes, ks.env.store.VerifiedBytes()
	for name, p := range stats.Pools {
		use.Pools[name] = nodestats.MemoryPool{Limit: p.Limit, Used: p.Used, Waiting: p.Waiting, Waits: p.Waits, Refusals: p.Refusals}
	}
	return use
}
