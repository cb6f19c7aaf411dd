package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/internal/plural"
	"github.com/sluicehq/sluice/runtime/internal/acl"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// sampleFor is how long plan reads from the source to estimate its speed.
const sampleFor = 2 * time.Second

func plan(ctx context.Context, s *session, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
	topics, p, err := survey(ctx, s, q)
	if err != nil {
		return r, err
	}
	var mirrors []mirror
	for some := range slices.Chunk(p.create, requestNames) {
		good, _, err := creatable(ctx, s, some)
		if err != nil {
			return r, err
		}
		mirrors = append(mirrors, good...)
	}
	factor := s.view().Shared("default.replication.factor", int64(cmp.Or(s.Broker().Settings().Factor, s.view().UsualFactor())))
	source := side{cluster: s.source, known: topics}
	defer source.openBuffer(s.Memory)()
	r.Plan = estimate(ctx, s, source, mirrors, factor)
	for _, d := range compareSettings(ctx, s, stepTimeout) {
		s.addNote(d.Name, d.Text)
	}
	if !s.link.Standby {
		noteWayBack(ctx, s, source, mirrors)
	}
	for _, m := range mirrors {
		r.Plan.Topics = append(r.Plan.Topics, m.Topic)
		if replicas := topics[m.Topic].replicas; int64(replicas) != factor {
			s.note("topics with %s at the source get %d here", plural.Count(replicas, "replica"), factor)
		}
		noteRetention(s, m, r.Plan.Seconds)
	}
	groups, err := readGroups(ctx, s, s.source, mirrors)
	s.fail("", atSource("read group offsets", err))
	planTransactions(ctx, s, mirrors)
	planShareGroups(ctx, s, mirrors)
	r.Summary = fmt.Sprintf("would copy %s, %s%s", countOf(mirrors), plural.Count(len(groups), "group"), planAccess(ctx, s, mirrors))
	return r, nil
}

// planAccess notes what clients will miss, and counts the items that move.
func planAccess(ctx context.Context, s *session, mirrors []mirror) (counted string) {
	p := pass{session: s, plan: topicPlan{create: mirrors}}
	p.readItems(ctx)
	p.planItems()
	p.noteLocalGrants()
	items, complete := p.items, p.complete
	counts := map[string]int{}
	for key := range items {
		kind, _, _ := strings.Cut(key, " ")
		counts[kind]++
	}
	if rules, _ := acl.ParseConfig(s.Broker().Settings().Configs); counts[linkapi.ACL] > 0 && !rules.Enabled { // the node has started with them
		s.note("ACLs are copied, but this cluster has no authorizer and lets every client do everything; start it with --acls")
	}
	if !slices.Contains(complete, linkapi.Quota) {
		s.note("quotas are not copied; Kafka tells them from version 2.6 on")
	}
	counted = fmt.Sprintf(", %s, %s", plural.Count(counts[linkapi.ACL], "ACL"), plural.Count(counts[linkapi.Quota], "quota"))
	noteDelegationTokens(ctx, s)
	if s.link.Standby {
		return fmt.Sprintf("%s, %s, topologies: %d", counted, plural.Count(counts[linkapi.User], "user"), counts[linkapi.Topology])
	}
	noteUnmoved(ctx, s, mirrors, items)
	if groups := counts[inventory.GroupConfig]; groups > 0 {
		counted += ", the configs of " + plural.Count(groups, "group")
	}
	return counted
}

func noteRetention(s *session, m mirror, seconds int64) {
	ms := func(name string) int64 {
		n, _ := strconv.ParseInt(m.config(s.Service, name), 10, 64) // it was checked
		return n
	}
	if policy := m.config(s.Service, "cleanup.policy"); strings.Contains(policy, "delete") && (ms("retention.ms") >= 0 || ms("retention.bytes") >= 0) {
		if s.export.Cluster == "" {
			s.note("copied records stay for as long as Kafka could have kept them; those written after the promotion expire by batch, without waiting for their segment")
		}
		if ms("retention.ms") >= 0 && ms("retention.ms")/1000 < 2*seconds {
			s.note("%s: retention.ms is %d, so the source may delete records before they are copied", m.Topic, ms("retention.ms"))
		}
	} else if strings.Contains(policy, "compact") && ms("delete.retention.ms")/1000 < max(2*seconds, 60) {
		s.note("%s: delete.retention.ms is %d; a link that lags by more misses tombstones", m.Topic, ms("delete.retention.ms"))
	}
}

func estimate(ctx context.Context, s *session, source side, mirrors []mirror, factor int64) *linkapi.LinkPlan {
	p := &linkapi.LinkPlan{Bytes: -1, DiskBytes: -1, Seconds: -1}
	nodes := int64(0)
	for _, reply := range peerhttp.AskAll[PeerReport](ctx, s.Peers, reportTimeout, PeerRequest{Disk: true}.encode()) {
		if p.FreeBytes += reply.Value.FreeBytes; reply.Err != nil {
			s.fail("", fmt.Errorf("node %s is down, or must be upgraded before links are used", reply.Node.Name))
		} else if reply.Value.FreeBytes > 0 {
			nodes++
		}
	}
	ids, sizes := partitionsOf(mirrors...), offsets{}
	starts, err := source.listAll(ctx, logStart, ids)
	s.fail("", atSource("list offsets", err))
	for _, m := range mirrors {
		id := partition.ID{Topic: m.Topic}
		answers, _ := source.fetch(ctx, fetchLimits{bytes: 1}, position{id, source.routeOf(id), starts[id]}) // only a denial matters
		if len(answers) > 0 && answers[0] != nil && answers[0].ErrorCode == kerr.TopicAuthorizationFailed.Code {
			s.fail(m.Topic, errors.New("the link may not read it; grant it Read on the topic at the source"))
		}
	}
	dirs, err := source.admin.DescribeAllLogDirs(ctx, nil)
	for _, ofBroker := range dirs {
		sums := map[partition.ID]int64{} // a replica of sluice can span directories
		ofBroker.EachPartition(func(replica kadm.DescribedLogDirPartition) {
			id := partition.ID{Topic: replica.Topic, Index: replica.Partition}
			sums[id] += replica.Size
			sizes[id] = max(sizes[id], sums[id])
		})
	}
	if err != nil || len(sizes) == 0 && len(ids) > 0 {
		s.note("the source does not tell its size; that takes Describe on the cluster")
		return p
	}
	offDisk := addTieredBytes(ctx, s, source, ids, starts, sizes)
	if !s.link.Standby || !s.control().HasTier() { // the mirrors are not tiered
		offDisk = 0
	}
	p.Bytes, p.Seconds = 0, 0
	for _, id := range ids {
		p.Bytes += sizes[id]
	}
	if p.DiskBytes = (p.Bytes - offDisk) * factor; p.DiskBytes > p.FreeBytes {
		s.fail("", fmt.Errorf("the copy needs %s, and %s are free; add disks or nodes, or choose fewer topics", humanize.IBytes(uint64(p.DiskBytes)), humanize.IBytes(uint64(p.FreeBytes))))
	}
	if p.Bytes > 0 {
		largest := slices.MaxFunc(ids, func(a, b partition.ID) int { return cmp.Compare(sizes[a], sizes[b]) })
		rate := sampleRate(ctx, source, position{largest, source.routeOf(largest), starts[largest]})
		if s.link.Throttle > 0 {
			rate = min(rate, s.link.Throttle*min(nodes, int64(len(ids))))
		}
		if p.Seconds = -1; rate > 0 {
			p.Seconds = p.Bytes/rate + 1
		}
	}
	return p
}

// sampleRate returns the bytes per second that one connection reads.
func sampleRate(ctx context.Context, source side, at position) int64 {
	began, bytes := time.Now(), 0
	for time.Since(began) < sampleFor {
		batches := sampleBatches(ctx, source, fetchLimits{bytes: fetchBytes}, at.id, at.offset)
		if len(batches) == 0 {
			break
		}
		bytes, at.offset = bytes+sizeOfBatches(batches), int64(batches[len(batches)-1].LastOffset())+1
	}
	return int64(float64(bytes) / time.Since(began).Seconds())
}
