// Package plan tells what a link would copy, how long that would take, and what a cut-over would
// leave behind. It changes nothing.
package plan

import (
	"cmp"
	"context"
	"encoding/json"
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
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/cutover"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
	"github.com/sluicehq/sluice/runtime/internal/link/settings"
	"github.com/sluicehq/sluice/runtime/internal/link/syncer"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
)

// sampleFor is how long plan reads from the source to estimate its speed.
const sampleFor = 2 * time.Second

// Run answers link plan.
func Run(ctx context.Context, s *session.Session, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
	topics, p, err := syncer.Scan(ctx, s, q)
	if err != nil {
		return r, err
	}
	var mirrors []mirror.Topic
	for some := range slices.Chunk(p.Create, cluster.RequestNames) {
		good, _, err := syncer.Creatable(ctx, s, some)
		if err != nil {
			return r, err
		}
		mirrors = append(mirrors, good...)
	}
	factor := s.View().Shared("default.replication.factor", int64(cmp.Or(s.Broker().Catalog.Settings().Factor, s.View().UsualFactor())))
	source := cluster.Side{Cluster: s.Source, Known: topics}
	defer source.OpenBuffer(s.Memory)()
	r.Plan = estimate(ctx, s, source, mirrors, s.View().Copies(factor))
	for _, d := range compareSettings(ctx, s, cluster.StepTimeout) {
		s.AddNote(d.Name, d.Text)
	}
	if !s.Link.Standby {
		noteWayBack(ctx, s, source, mirrors)
	}
	for _, m := range mirrors {
		r.Plan.Topics = append(r.Plan.Topics, m.Topic)
		if replicas := topics[m.Topic].Replicas; int64(replicas) != factor {
			s.Note("topics with %s at the source get %d here", plural.Count(replicas, "replica"), factor)
		}
		noteRetention(s, m, r.Plan.Seconds)
	}
	groups, err := session.ReadGroups(ctx, s, s.Source, mirrors)
	s.Fail("", finding.AtSource("read group offsets", err))
	cutover.PlanTransactions(ctx, s, mirrors)
	cutover.PlanShareGroups(ctx, s, mirrors)
	r.Summary = fmt.Sprintf("would copy %s, %s%s", mirror.Count(mirrors), plural.Count(len(groups), "group"), planAccess(ctx, s, mirrors))
	return r, nil
}

// planAccess notes what clients will miss, and counts the items that move.
func planAccess(ctx context.Context, s *session.Session, mirrors []mirror.Topic) (counted string) {
	items, complete := syncer.PreviewItems(ctx, s, mirrors)
	counts := map[string]int{}
	for key := range items {
		kind, _, _ := strings.Cut(key, " ")
		counts[kind]++
	}
	if rules, _ := acl.ParseConfig(s.Broker().Catalog.Settings().Configs); counts[linkapi.ACL] > 0 && !rules.Enabled { // the node has started with them
		s.Note("ACLs are copied, but this cluster has no authorizer and lets every client do everything; start it with --acls")
	}
	if !slices.Contains(complete, linkapi.Quota) {
		s.Note("quotas are not copied; Kafka tells them from version 2.6 on")
	}
	counted = fmt.Sprintf(", %s, %s", plural.Count(counts[linkapi.ACL], "ACL"), plural.Count(counts[linkapi.Quota], "quota"))
	noteDelegationTokens(ctx, s)
	if s.Link.Standby {
		return fmt.Sprintf("%s, %s, topologies: %d", counted, plural.Count(counts[linkapi.User], "user"), counts[linkapi.Topology])
	}
	noteUnmoved(ctx, s, mirrors, items)
	if groups := counts[inventory.GroupConfig]; groups > 0 {
		counted += ", the configs of " + plural.Count(groups, "group")
	}
	return counted
}

func noteRetention(s *session.Session, m mirror.Topic, seconds int64) {
	ms := func(name string) int64 {
		n, _ := strconv.ParseInt(s.SourceConfig(m, name), 10, 64) // it was checked
		return n
	}
	if policy := s.SourceConfig(m, "cleanup.policy"); strings.Contains(policy, "delete") && (ms("retention.ms") >= 0 || ms("retention.bytes") >= 0) {
		if s.Export.Cluster == "" {
			s.Note("copied records stay for as long as Kafka could have kept them; those written after the promotion expire by batch, without waiting for their segment")
		}
		if ms("retention.ms") >= 0 && ms("retention.ms")/1000 < 2*seconds {
			s.Note("%s: retention.ms is %d, so the source may delete records before they are copied", m.Topic, ms("retention.ms"))
		}
	} else if strings.Contains(policy, "compact") && ms("delete.retention.ms")/1000 < max(2*seconds, 60) {
		s.Note("%s: delete.retention.ms is %d; a link that lags by more misses tombstones", m.Topic, ms("delete.retention.ms"))
	}
}

func estimate(ctx context.Context, s *session.Session, source cluster.Side, mirrors []mirror.Topic, factor int64) *linkapi.LinkPlan {
	p := &linkapi.LinkPlan{Bytes: -1, DiskBytes: -1, Seconds: -1}
	nodes := int64(0)
	for _, reply := range peerhttp.AskAll[session.PeerReport](ctx, s.Peers, session.ReportTimeout, session.PeerRequest{Disk: true}.Encode()) {
		if p.FreeBytes += reply.Value.FreeBytes; reply.Err != nil {
			s.Fail("", fmt.Errorf("node %s does not answer; see sluice cluster health", reply.Node.Name))
		} else if reply.Value.FreeBytes > 0 {
			nodes++
		}
	}
	ids, sizes := mirror.PartitionsOf(mirrors...), cluster.Offsets{}
	starts, err := source.ListAll(ctx, cluster.LogStart, ids)
	s.Fail("", finding.AtSource("list offsets", err))
	for _, m := range mirrors {
		id := partition.ID{Topic: m.Topic}
		answers, _ := source.Fetch(ctx, cluster.FetchLimits{Bytes: 1}, cluster.Position{Id: id, Route: source.RouteOf(id), Offset: starts[id]}) // only a denial matters
		if len(answers) > 0 && answers[0] != nil && answers[0].ErrorCode == kerr.TopicAuthorizationFailed.Code {
			s.Fail(m.Topic, errors.New("the link may not read it; grant it Read on the topic at the source"))
		}
	}
	dirs, err := source.Admin.DescribeAllLogDirs(ctx, nil)
	for _, ofBroker := range dirs {
		sums := map[partition.ID]int64{} // a replica of sluice can span directories
		ofBroker.EachPartition(func(replica kadm.DescribedLogDirPartition) {
			id := partition.ID{Topic: replica.Topic, Index: replica.Partition}
			sums[id] += replica.Size
			sizes[id] = max(sizes[id], sums[id])
		})
	}
	if err != nil || len(sizes) == 0 && len(ids) > 0 {
		s.Note("the source does not tell its size; that takes Describe on the cluster")
		return p
	}
	offDisk := addTieredBytes(ctx, s, source, ids, starts, sizes)
	if !s.Link.Standby || !s.Control().HasTier() { // the mirrors are not tiered
		offDisk = 0
	}
	p.Bytes, p.Seconds = 0, 0
	for _, id := range ids {
		p.Bytes += sizes[id]
	}
	if p.DiskBytes = (p.Bytes - offDisk) * factor; p.DiskBytes > p.FreeBytes {
		s.Fail("", fmt.Errorf("the copy needs %s, and %s are free; add disks or nodes, or choose fewer topics", humanize.IBytes(uint64(p.DiskBytes)), humanize.IBytes(uint64(p.FreeBytes))))
	}
	if p.Bytes > 0 {
		largest := slices.MaxFunc(ids, func(a, b partition.ID) int { return cmp.Compare(sizes[a], sizes[b]) })
		rate := sampleRate(ctx, source, cluster.Position{Id: largest, Route: source.RouteOf(largest), Offset: starts[largest]})
		if s.Link.Throttle > 0 {
			rate = min(rate, s.Link.Throttle*min(nodes, int64(len(ids))))
		}
		if p.Seconds = -1; rate > 0 {
			p.Seconds = p.Bytes/rate + 1
		}
	}
	return p
}

// sampleRate returns the bytes per second that one connection reads.
func sampleRate(ctx context.Context, source cluster.Side, at cluster.Position) int64 {
	began, bytes := time.Now(), 0
	for time.Since(began) < sampleFor {
		batches := cluster.SampleBatches(ctx, source, cluster.FetchLimits{Bytes: cluster.FetchBytes}, at.Id, at.Offset)
		if len(batches) == 0 {
			break
		}
		bytes, at.Offset = bytes+cluster.SizeOfBatches(batches), int64(batches[len(batches)-1].LastOffset())+1
	}
	return int64(float64(bytes) / time.Since(began).Seconds())
}

// pausedCompareTimeout bounds the comparison of settings while clients wait for a promotion.
const pausedCompareTimeout = time.Second

// NoteBreakingSettings adds to a promotion's answer the settings that may still break a client.
func NoteBreakingSettings(ctx context.Context, s *session.Session, dryRun bool) {
	timeout := pausedCompareTimeout
	if dryRun {
		timeout = cluster.StepTimeout
	}
	for _, d := range compareSettings(ctx, s, timeout) {
		if d.Breaking {
			s.AddNote(d.Name, d.Text)
		}
	}
}

// compareSettings returns how the source's brokers differ from those here, and notes what it cannot read.
func compareSettings(ctx context.Context, s *session.Session, timeout time.Duration) []settings.Difference {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	features, err := settings.CompareFeatures(ctx, s.Source, s.Local)
	if err != nil {
		s.Note("feature levels are not compared: %s", err)
	}
	brokers := settings.Comparison{Standby: s.Link.Standby}
	switch brokers.Source, err = settings.ReadBrokers(ctx, s.Source); {
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		s.Note("broker configs such as transaction.max.timeout.ms are not compared; grant the link DescribeConfigs on the source's cluster")
	case err != nil:
		s.Note("not all broker configs are compared: %s", finding.AtSource("DescribeConfigs", err))
	}
	if len(brokers.Source) > 0 {
		if brokers.Here, err = settings.ReadBrokers(ctx, s.Local); err != nil {
			s.Note("not all broker configs are compared: DescribeConfigs here: %s", err)
		}
	}
	return slices.Concat(features, brokers.Differences())
}

const (
	// earliestLocal is the timestamp of ListOffsets for the first offset on a broker's disk, from that version on.
	earliestLocal, earliestLocalVersion = -4, 8
	// Each topic's tiered records are sampled in tierSamples places, until tierSampleTimeout has passed.
	tierSamples, tierSampleBytes = 4, 256 << 10
	tierSampleTimeout            = 20 * time.Second
)

// tieredPartition has the offsets from start to localStart only in the source's tiered storage.
type tieredPartition struct {
	id                     partition.ID
	start, localStart, end int64
	localBytes             int64
	usage                  tierstore.Usage // only a sluice tells it
}

func (p tieredPartition) tieredOffsets() int64 { return p.localStart - p.start }

// tieredBytes returns the size of what is not on the source's disks, or -1. bytesPerOffset is
// that of a sample, or 0.
func (p tieredPartition) tieredBytes(bytesPerOffset float64) int64 {
	switch {
	case p.usage.TieredBytes > 0:
		return max(p.usage.TieredBytes+p.usage.UploadLagBytes-p.localBytes, 0)
	case bytesPerOffset > 0:
		return int64(bytesPerOffset * float64(p.tieredOffsets()))
	case p.end > p.localStart:
		return int64(float64(p.localBytes) / float64(p.end-p.localStart) * float64(p.tieredOffsets()))
	}
	return -1
}

// addTieredBytes adds to sizes, which are those on the source's disks, and returns how much.
func addTieredBytes(ctx context.Context, s *session.Session, source cluster.Side, ids []partition.ID, starts, sizes cluster.Offsets) (total int64) {
	byTopic, err := tieredPartitions(ctx, source, ids, starts, sizes)
	if err != nil {
		s.Note("the size may lack what is in tiered storage: %s", finding.AtSource("list offsets", err))
	}
	ctx, cancel := context.WithTimeout(ctx, tierSampleTimeout)
	defer cancel()
	var topics []string
	var caveat string
	for topic, partitions := range byTopic {
		topics = append(topics, topic)
		longest := slices.MaxFunc(partitions, func(a, b tieredPartition) int { return cmp.Compare(a.tieredOffsets(), b.tieredOffsets()) })
		var bytesPerOffset float64
		if longest.usage.TieredBytes == 0 {
			bytesPerOffset = sampleTier(ctx, source, longest)
			caveat = "; that is an estimate from samples, as Kafka does not tell it"
		}
		for _, p := range partitions {
			bytes := p.tieredBytes(bytesPerOffset)
			if bytes < 0 {
				s.Note("%s: the size lacks %d offsets in tiered storage, which could not be read", p.id, p.tieredOffsets())
				continue
			}
			sizes[p.id] += bytes
			total += bytes
		}
	}
	if total > 0 {
		s.Note("the size includes %s of %s in the source's tiered storage%s", humanize.IBytes(uint64(total)), finding.Some(topics), caveat)
	}
	return total
}

// tieredPartitions returns them by topic. With an error they may not be all.
func tieredPartitions(ctx context.Context, source cluster.Side, ids []partition.ID, starts, sizes cluster.Offsets) (map[string][]tieredPartition, error) {
	byTopic := map[string][]tieredPartition{}
	ends, failed := source.List(ctx, cluster.HighWatermark, ids)
	for some := range slices.Chunk(ids, cluster.RequestPartitions) {
		resp, err := cluster.Bound{Timestamp: earliestLocal, Isolation: cluster.ReadUncommitted}.Request(some, tierstore.UsageTag).RequestWith(ctx, source.Client)
		if failed = cmp.Or(failed, err); resp == nil || resp.Version < earliestLocalVersion {
			continue
		}
		for _, topic := range resp.Topics {
			for _, answer := range topic.Partitions {
				id := partition.ID{Topic: topic.Topic, Index: answer.Partition}
				p := tieredPartition{id: id, start: starts[id], localStart: answer.Offset, end: ends[id], localBytes: sizes[id]}
				if value, found := kafkatag.Find(&answer.UnknownTags, tierstore.UsageTag); found {
					_ = json.Unmarshal(value, &p.usage) // or it is estimated
				}
				if _, listed := starts[id]; listed && p.tieredOffsets() > 0 {
					byTopic[id.Topic] = append(byTopic[id.Topic], p)
				}
				failed = cmp.Or(failed, kerr.ErrorForCode(answer.ErrorCode))
			}
		}
	}
	return byTopic, failed
}

// sampleTier returns the mean bytes for each tiered offset, or 0 if it can read none.
func sampleTier(ctx context.Context, source cluster.Side, p tieredPartition) float64 {
	var sum, samples float64
	for n := range int64(tierSamples) {
		from := p.start + p.tieredOffsets()/tierSamples*n
		batches := cluster.SampleBatches(ctx, source, cluster.FetchLimits{Bytes: tierSampleBytes, Wait: sampleFor}, p.id, from)
		if len(batches) > 0 {
			sum += float64(cluster.SizeOfBatches(batches)) / float64(batches[len(batches)-1].LastOffset()+1-batches[0].BaseOffset())
			samples++
		}
	}
	return sum / max(samples, 1)
}
