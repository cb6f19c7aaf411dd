package admin

import (
	"context"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/runtime/deploy"
)

// Status is a node at one moment.
type Status struct {
	Node      string            `json:"node"`
	Version   string            `json:"version"`
	PID       int               `json:"pid"`
	Dir       string            `json:"dir"`
	Started   time.Time         `json:"started"`
	Draining  bool              `json:"draining"`
	Waiting   string            `json:"waiting,omitempty"`   // what its start waits for
	Fenced    string            `json:"fenced,omitempty"`    // why the cluster does not count on it
	Failed    string            `json:"failed,omitempty"`    // which of the node's own actors is no longer restarted
	Insecure  bool              `json:"insecure"`            // started with --insecure-public
	Addresses map[string]string `json:"addresses,omitempty"` // filled by the server
	Store     StoreStatus       `json:"store"`
	Deployed  []deploy.Deployed `json:"deployed"` // filled by the server
	Agents    []agent.Status    `json:"agents"`
	Ledger    agent.Ledger      `json:"ledger"`
	Kafka     *KafkaStatus      `json:"kafka,omitempty"` // nil where no topics are served
	Audit     *AuditStatus      `json:"audit,omitempty"` // nil without an audit log

	DeadLetterQueues []DeadLetterQueue `json:"deadLetterQueues,omitempty"`

	// Stranded describes the events that removed agents and channels have left on its disk.
	Stranded []string `json:"stranded,omitempty"`

	// Problems keep the node from doing its work.
	Problems []health.Problem `json:"problems,omitempty"`

	// Warnings are further Reasons, none of which blocks.
	Warnings []Reason `json:"warnings,omitempty"`
}

// KafkaStatus is a node in its role of a broker.
type KafkaStatus struct {
	Cluster     string        `json:"cluster"`
	Broker      int32         `json:"broker" broker:"id"`
	Address     string        `json:"address,omitempty"` // "" without a port
	Connections int           `json:"connections"`
	Starting    int           `json:"starting"` // partitions of this node that do not lead yet
	Led         bool          `json:"led"`      // since the start there was a moment without such
	Topics      []TopicStatus `json:"topics"`   // by name

	// MissingACLs are the ACLs that sources and channels are being denied.
	MissingACLs []Reason `json:"missing_acls,omitempty"`
	// UnreadyGroups are the streams groups that the node coordinates, and that need an operator.
	UnreadyGroups []UnreadyGroup `json:"unreadyGroups,omitempty"`
}

// TopicStatus is a topic with its partitions.
type TopicStatus struct {
	Name       string            `json:"name"`
	ID         string            `json:"id"`
	Internal   bool              `json:"internal,omitempty"`
	Configs    map[string]string `json:"configs,omitempty"` // those of its own
	Partitions []PartitionStatus `json:"partitions"`
	// Assignment has the replicas of each partition, the preferred leader first, without a third voter.
	Assignment [][]int32 `json:"assignment,omitempty" broker:"id"`
}

// PartitionStatus is a partition as this node sees it. Offsets are those of its
// replica here.
type PartitionStatus struct {
	Index         int32 `json:"index"`
	Leader        int32 `json:"leader" broker:"id"` // -1: none
	LeaderEpoch   int32 `json:"leaderEpoch"`
	Replicas      int   `json:"replicas"`
	InSync        int   `json:"inSync"`
	Here          bool  `json:"here"`   // this node has a replica
	Serves        bool  `json:"serves"` // which can be read
	LogStart      int64 `json:"logStart"`
	LastStable    int64 `json:"lastStable"`
	HighWatermark int64 `json:"highWatermark"`
	LogEnd        int64 `json:"logEnd"`
	Size          int64 `json:"size"` // bytes
	// Only the leader of a tiered partition reports these.
	TieredBytes    int64 `json:"tieredBytes,omitempty"`
	UploadLagBytes int64 `json:"uploadLagBytes,omitempty"`
}

// UnreadyGroup is a streams group whose members have been unable to work for 15 s.
type UnreadyGroup struct {
	Group string `json:"group"`
	// Cause is missing_source_topics, incorrectly_partitioned_topics, missing_internal_topics or stale_topology.
	Cause string `json:"cause"`
	// Reason has the details and the next step.
	Reason string `json:"reason"`
}

// Warning is g among the Reasons of its coordinator.
func (g UnreadyGroup) Warning() Reason {
	return Reason{Part: GroupPath + GroupLabel(g.Group), State: agent.Running, Reason: g.Reason}
}

// GroupLabel quotes a name that is not printable: clients choose it.
func GroupLabel(name string) string {
	if !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) {
		return strconv.Quote(name)
	}
	return name
}

// StoreStatus is the store's view of its disk.
type StoreStatus struct {
	Writable bool   `json:"writable"`
	Reason   string `json:"reason,omitempty"` // why it is not
	// PossiblyLost are the ranges that may have been acknowledged under an interval fsync
	// policy and were not on disk when the machine stopped before this start.
	PossiblyLost []string `json:"inDoubt,omitempty"`
	// FreeBytes is what the volume has left, 0 where it is not known.
	FreeBytes int64   `json:"freeBytes,omitempty"`
	Badger    Badger  `json:"badger"`
	Packing   Packing `json:"packing,omitzero"`
	// EncryptionKey is the id of the key that the data directory needs; "": it is not encrypted.
	EncryptionKey string `json:"encryptionKey,omitempty"`
}

// Packing is the store's background work of packing small batches into runs.
type Packing struct {
	SharedBytes int64 `json:"sharedBytes"`
	WaitingLogs int   `json:"waitingLogs"`
	Batches     int64 `json:"batches"`
	// PacedSeconds is for how long writes were delayed because packing was behind.
	PacedSeconds float64 `json:"pacedSeconds"`
}

// Badger is what the files of the store's Badger are and take.
type Badger struct {
	Tables        int   `json:"tables"`
	Memtables     int   `json:"memtables"`
	TableBytes    int64 `json:"tableBytes"`
	MemtableBytes int64 `json:"memtableBytes"`
	ValueLogBytes int64 `json:"valueLogBytes"`
}

// AuditStatus counts the audit log's events since the node started.
type AuditStatus struct {
	Written    uint64 `json:"written"` // lines
	Summarized uint64 `json:"summarized"`
	Lost       uint64 `json:"lost"`
	Failure    string `json:"failure,omitempty"`
}

// Status is the node at this moment.
func (c *Client) Status(ctx context.Context) (Status, error) {
	return get[Status](ctx, c, "/api/v1/status")
}
