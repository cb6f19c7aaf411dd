package session

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// PeerPath is where nodes ask each other about links. It is no route of the admin API.
const PeerPath = "/peer/link"

// ReportTimeout bounds the wait for a node's answer to a request without a Step.
const ReportTimeout = 3 * time.Second

// PeerRequest asks a node about the partitions of a link that it leads.
type PeerRequest struct {
	Link string
	// Step, if set, selects the topics in that state. A partition is reported once it has done
	// what the state requires.
	Step linkapi.State
	// Seal names the Frozen topics whose open transactions are aborted.
	Seal []string
	// Deleted are topics of which the node must have nothing left.
	Deleted   []controller.TopicID
	Batches   *linkapi.ImportedBatches
	Disk      bool
	Releases  []Release `json:",omitempty"`
	Successor bool      `json:",omitempty"`
	// Hurry asks the coordinator for a sync pass now.
	Hurry bool `json:",omitempty"`
}

// PeerReport answers a PeerRequest.
type PeerReport struct {
	Partitions []ReplicaReport
	FreeBytes  int64
	Successor  string       `json:",omitempty"` // see standby.Standbys.Successor
	Sync       *SyncSummary `json:",omitempty"`
}

// SyncSummary is what the coordinator tells of its last pass. Ages need no common clock.
type SyncSummary struct {
	PointAge time.Duration
	Problem  string
}

// ReplicaReport is what a leader tells of its partition.
type ReplicaReport struct {
	ID                 partition.ID
	Epoch              int32
	Start, Stable, End int64
	Producer           int64        // the highest id of a client
	Compacted          bool         `json:",omitempty"` // ever
	Peak               lineage.Peak `json:",omitempty"`
	Progress           Progress
}

// Encode returns the request as one node sends it to another.
func (q PeerRequest) Encode() peerhttp.Request {
	return peerhttp.Request{Caller: peerhttp.AsNode, Method: http.MethodPost, Path: PeerPath, Body: linkmeta.JSON(q)}
}

// AskLeaders returns the reports of the partitions whose leaders answered, and why a node did not.
func (n *Node) AskLeaders(ctx context.Context, q PeerRequest) (reports map[partition.ID]ReplicaReport, err error) {
	limit := ReportTimeout
	if q.Step != "" {
		limit += cluster.StepTimeout
	}
	reports = map[partition.ID]ReplicaReport{}
	for _, reply := range peerhttp.AskAll[PeerReport](ctx, n.Peers, limit, q.Encode()) {
		if reply.Err != nil {
			err = fmt.Errorf("node %s: %w", reply.Node.Name, reply.Err)
		}
		for _, r := range reply.Value.Partitions {
			if r.Epoch >= reports[r.ID].Epoch {
				reports[r.ID] = r
			}
		}
	}
	return reports, err
}

// AllReported names a partition of mirrors that reports lack.
func AllReported(reports map[partition.ID]ReplicaReport, mirrors ...mirror.Topic) error {
	for _, id := range mirror.PartitionsOf(mirrors...) {
		if _, ok := reports[id]; !ok {
			return fmt.Errorf("partition %s has no leader here that answers; see sluice cluster health", id)
		}
	}
	return nil
}

// Progress is what a follower tells others.
type Progress struct {
	SourceEnd  int64
	Seen       time.Time
	Checked    bool // the source has continued this log
	CheckedAgo time.Duration
	Diverged   bool
	Problem    string
}

// Release lets a partition's leader follow a checkpoint.
type Release struct {
	ID    partition.ID
	Start int64 // to trim to
	End   int64 // to copy positions up to
}
