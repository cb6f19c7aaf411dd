package clusterstate

import (
	"bytes"
	"cmp"
	"context"
	"encoding/gob"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// ReportPath is where a node serves its report, to other nodes only.
const ReportPath = "/cluster/report"

// coordinatorTimeout bounds the wait for all of a node's group coordinators.
const coordinatorTimeout = 500 * time.Millisecond

// tierGapsTimeout bounds the wait for the offset gaps of all tiered partitions.
const tierGapsTimeout = 100 * time.Millisecond

// report is what one node knows at first hand. It travels as gob, which costs a fraction of
// JSON's CPU time for thousands of partitions. Fields may be added, but not renamed or retyped.
type report struct {
	Node     admin.NodeState
	Agents   []admin.AgentState
	Failures []admin.Failure
	Topics   []topicReport
	// Coordinates are the partitions of the offsets topic whose groups are all in Groups.
	Coordinates []int32
	Groups      []group.Summary // sorted throughout

	at int64 // when it was asked for, on the collector's clock
}

type topicReport struct {
	Name, UUID string
	Led        []partitionReport
	Incoming   []partitionReport // replicas that are being copied here; End is their log end
}

type partitionReport struct {
	Index                        int32
	Start, End, Bytes, LiveBytes int64
	Tier                         admin.TierBytes
	Gaps                         offsetgap.List
}

// report describes this node.
func (c *Collector) report(ctx context.Context) *report {
	local := c.o.Local()
	r := &report{Node: local.Node}
	r.Agents, r.Failures = describeAgents(local, time.Now())
	if b := c.o.Broker(); b != nil {
		r.addPartitions(b.Catalog)
		r.addGroups(ctx, b.Coordination)
	}
	return r
}

func (r *report) addPartitions(catalog *broker.Catalog) {
	deadline := time.Now().Add(tierGapsTimeout)
	for _, t := range catalog.Controller().Image().Topics() {
		topic := topicReport{Name: t.Name}
		for i := range t.Partitions {
			ref, err := catalog.Partition(partition.ID{Topic: t.Name, Index: int32(i)})
			if err != nil {
				continue
			}
			p := partitionReport{Index: int32(i), Start: int64(ref.LogStart()), Bytes: ref.DiskBytes()}
			r.Node.ReplicaBytes += p.Bytes
			switch {
			case ref.Leading():
				p.End, p.LiveBytes = int64(ref.HighWatermark()), ref.Size()
				p.Gaps = ref.Gaps(0, deadline)
				usage := ref.Tier().Usage()
				p.Tier = admin.TierBytes{TieredBytes: usage.TieredBytes, UploadLagBytes: usage.UploadLagBytes}
				p.LiveBytes = max(p.LiveBytes, usage.TieredBytes+usage.UploadLagBytes)
				topic.Led = append(topic.Led, p)
			case t.Partitions[i].Target != nil:
				p.End = int64(ref.LogEnd())
				topic.Incoming = append(topic.Incoming, p)
			}
		}
		if topic.Led != nil || topic.Incoming != nil {
			topic.UUID = t.ID.String()
			r.Topics = append(r.Topics, topic)
		}
	}
}

func (r *report) addGroups(ctx context.Context, coordination *broker.Coordination) {
	ctx, cancel := context.WithTimeout(ctx, coordinatorTimeout)
	defer cancel()
	for _, coordinator := range coordination.Groups() {
		if groups, err := coordinator.Summaries(ctx); err == nil {
			r.Coordinates, r.Groups = append(r.Coordinates, coordinator.Index()), append(r.Groups, groups...)
		}
	}
	for _, g := range r.Groups {
		slices.SortFunc(g.Topics, func(a, b group.TopicOffsets) int { return strings.Compare(a.Topic, b.Topic) })
		for _, t := range g.Topics {
			slices.SortFunc(t.Offsets, func(a, b group.Offset) int { return cmp.Compare(a.Partition, b.Partition) })
		}
	}
}

// ServeReport answers ReportPath.
func (c *Collector) ServeReport(w http.ResponseWriter, r *http.Request) {
	var body bytes.Buffer
	if err := gob.NewEncoder(&body).Encode(c.report(r.Context())); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Length", strconv.Itoa(body.Len()))
	_, _ = w.Write(body.Bytes()) // the node that asked notices
}

// fetchReport returns the report of any node.
func (c *Collector) fetchReport(ctx context.Context, m peerhttp.Member) (*report, error) {
	if m.Self {
		return c.report(ctx), nil
	}
	body, err := c.o.Peers.Read(ctx, m, peerhttp.Request{Caller: peerhttp.AsNode, Path: ReportPath})
	if err != nil {
		return nil, err
	}
	r := new(report)
	return r, gob.NewDecoder(bytes.NewReader(body)).Decode(r)
}
