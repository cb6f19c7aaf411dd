package balance

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/planner"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// ReportPath is where a node answers a ReportRequest, to other nodes only.
const ReportPath = "/cluster/balance/report"

const (
	peerTimeout = 10 * time.Second
	// windowMin is the shortest window that all nodes measure over, even if one has just started.
	windowMin = time.Minute
)

// ReportRequest asks a node for its Report.
type ReportRequest struct {
	Window           time.Duration `json:"window"`
	TolerancePercent int           `json:"tolerancePercent"`
}

// Report is the load of one node.
type Report struct {
	CapacityBytes int64 `json:"capacityBytes"`
	FreeBytes     int64 `json:"freeBytes"` // above the reserve
	// Window is the time in which the traffic was counted.
	Window     time.Duration      `json:"window"`
	Partitions []partitionReport  `json:"partitions"`
	Volumes    int                `json:"volumes"`
	DiskMoves  []planner.DiskMove `json:"diskMoves,omitempty"`
}

// partitionReport has either the local size of a replica, or traffic.
type partitionReport struct {
	partitionKey
	Bytes, In, Out int64 `json:",omitempty"`
}

// ServeReport answers ReportPath.
func (s *Service) ServeReport(_ context.Context, q ReportRequest) (r Report, err error) {
	b, err := s.broker()
	if err != nil {
		return r, err
	}
	b.Catalog.Partitions(func(ref partition.Ref) {
		r.Partitions = append(r.Partitions, partitionReport{partitionKey: partitionKey{ref.TopicID(), ref.ID().Index}, Bytes: ref.Size()})
	})
	earlier := s.history.nearest(time.Now().Add(-q.Window))
	now := takeSample(b.Catalog)
	r.Window = now.at.Sub(earlier.at)
	for key, traffic := range now.traffic {
		was := earlier.traffic[key]
		r.Partitions = append(r.Partitions, partitionReport{partitionKey: key, In: max(0, traffic.In-was.In), Out: max(0, traffic.Out-was.Out)})
	}
	for _, volume := range volumes(s.env.Store.Disks()) {
		r.Volumes++
		r.CapacityBytes += volume.Size
		r.FreeBytes += volume.Room
	}
	if r.Volumes > 1 {
		r.DiskMoves = s.planDisks(b.Catalog.Controller().Image(), b.Catalog.Node(), q.TolerancePercent)
	}
	return r, nil
}

// gather returns the reports of members, for about the same time if a node has started recently.
func (s *Service) gather(ctx context.Context, members []peerhttp.Member, tolerancePercent int) (map[int32]Report, error) {
	reports, err := ask[Report](ctx, s.env.Peers, members, ReportPath, ReportRequest{rateWindow, tolerancePercent})
	shortest, longest := rateWindow, time.Duration(0)
	for _, r := range reports {
		shortest, longest = min(shortest, r.Window), max(longest, r.Window)
	}
	if common := max(shortest, windowMin); longest > common+sampleEvery {
		return ask[Report](ctx, s.env.Peers, members, ReportPath, ReportRequest{common, tolerancePercent})
	}
	return reports, err
}

// ask returns the answers of all members by their id, or an error.
func ask[Answer any](ctx context.Context, peers *peerhttp.Network, members []peerhttp.Member, path string, body any) (map[int32]Answer, error) {
	request := peerhttp.Request{Caller: peerhttp.AsNode, Method: http.MethodPost, Path: path, Body: encode(body)}
	answers := map[int32]Answer{}
	for _, reply := range peerhttp.AskEach[Answer](ctx, peers, members, peerTimeout, request) {
		if reply.Err != nil {
			return nil, fmt.Errorf("ask node %s: %w", reply.Node.Name, reply.Err)
		}
		answers[reply.Node.ID] = reply.Value
	}
	return answers, nil
}

// measured is a partition according to all reports.
type measured struct {
	bytes, writeRate, readRate int64
	bytesOn                    map[int32]int64
}

func sumUp(reports map[int32]Report) map[partitionKey]measured {
	// A node that has just started had no traffic before: its bytes are those of the others' window.
	longest := time.Second
	for _, r := range reports {
		longest = max(longest, r.Window)
	}
	sums := map[partitionKey]measured{}
	for node, r := range reports {
		seconds := max(r.Window, min(longest, windowMin-sampleEvery/2)).Seconds()
		for _, p := range r.Partitions {
			sum := sums[p.partitionKey]
			if sum.bytesOn == nil {
				sum.bytesOn = map[int32]int64{}
			}
			sum.bytesOn[node] += p.Bytes
			sum.bytes = max(sum.bytes, p.Bytes)
			sum.writeRate += int64(float64(p.In) / seconds)
			sum.readRate += int64(float64(p.Out) / seconds)
			sums[p.partitionKey] = sum
		}
	}
	return sums
}
