// Package nodestats has what a node tells its admin server beyond its status: the statistics of the
// metrics and of the overview.
package nodestats

import (
	"time"

	"github.com/sluicehq/sluice/actors/share"
	"github.com/sluicehq/sluice/internal/topic/logcleaner"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/brokermetrics"
	"github.com/sluicehq/sluice/topologies"
)

// Details is what the overview needs of a node besides its Status.
type Details struct {
	AllowChaos  bool
	VolumeBytes int64
	Agents      []topologies.Agent // that run here
	// OwnCluster says whether these bootstrap servers belong to the node's cluster.
	OwnCluster func(servers string) bool
	// DataVolumeBytes and DataFreeBytes sum the volumes other than the main disk's.
	DataVolumeBytes, DataFreeBytes int64
}

// Traffic is what a node has to do with clients and with other nodes.
type Traffic struct {
	Requests []RequestTimes `json:"requests,omitempty"`
	Lags     []GroupLag     `json:"lags,omitempty"` // of the groups that the node coordinates
	Peers    []PeerTraffic  `json:"peers,omitempty"`
	// Refused counts frames and connections of other nodes, by reason.
	Refused map[string]uint64 `json:"refused,omitempty"`
	Memory  *MemoryUse        `json:"memory,omitempty"`
	Scrub   *ScrubStatus      `json:"scrub,omitempty"` // nil if it is off
	Tier    *admin.TierStatus `json:"tier,omitempty"`
	Logins  *Logins           `json:"logins,omitempty"`
	Denials *int64            `json:"acl_denials,omitempty"` // nil without ACLs
	TLS     []TLSStatus       `json:"tls,omitempty"`
	// Broker, Compaction and Shares are for the metrics only.
	Broker     *brokermetrics.Snapshot `json:"-"`
	Compaction *logcleaner.Stats       `json:"-"`
	Shares     []share.ArchiveStats    `json:"-"`
}

// RequestTimes are how long Kafka's requests of one kind took.
type RequestTimes struct {
	API     string             `json:"api"`
	Count   uint64             `json:"count"`
	Seconds float64            `json:"seconds"` // of all together
	Within  map[float64]uint64 `json:"-"`       // how many took at most so many seconds
}

// GroupLag is how far a group is behind in a partition.
type GroupLag struct {
	Group     string  `json:"group"`
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Records   int64   `json:"records"`
	Seconds   float64 `json:"seconds"` // since the first of them was written
}

// PeerTraffic is what goes to and comes from another node.
type PeerTraffic struct {
	Node             string        `json:"node"`
	Up               bool          `json:"up"`
	Direct           bool          `json:"line"` // records go there without NATS in between
	RoundTripSeconds float64       `json:"roundTripSeconds,omitempty"`
	Lanes            []LaneTraffic `json:"lanes"`
	ThrottledBytes   int64         `json:"throttledBytes,omitempty"` // sent under a replication throttle
}

// LaneTraffic is that of one transport.Lane, an ordered stream to a node.
type LaneTraffic struct {
	Lane     string `json:"lane"`
	Sent     uint64 `json:"sent"` // bytes
	Received uint64 `json:"received"`
	Dropped  uint64 `json:"dropped"`  // frames not sent, as too much was on its way
	InFlight uint64 `json:"inFlight"` // bytes
}

// MemoryUse is the state of a node's memory budget.
type MemoryUse struct {
	Pools map[string]MemoryPool `json:"pools"`
	// Spills counts responses whose records were dropped, to be read again.
	Spills int64 `json:"spills"`
	// Evictions counts connections closed for stalling while others waited.
	Evictions int64 `json:"evictions"`
	// InvalidBatches counts produced batches that validation refused.
	InvalidBatches int64 `json:"invalid_batches"`
	// FetchedBytes counts the batches in Fetch responses, ZeroCopyBytes what sendfile sent of
	// them, and VerifiedBytes what had to be checksummed for that.
	FetchedBytes  int64 `json:"fetched_bytes"`
	ZeroCopyBytes int64 `json:"zero_copy_bytes"`
	VerifiedBytes int64 `json:"zero_copy_verified_bytes"`
}

// MemoryPool is one part of the budget.
type MemoryPool struct {
	Limit   int64 `json:"limit_bytes"`
	Used    int64 `json:"used_bytes"`
	Waiting int   `json:"waiting"`
	Waits   int64 `json:"waits"`
	// Refusals counts requests that were refused because their state did not fit.
	Refusals int64 `json:"refusals"`
}

// ScrubStatus is the state of a node's background scrub. Counters begin with the process.
type ScrubStatus struct {
	Bytes  int64 `json:"bytes"`
	Passes int64 `json:"passes"`
	// Found counts damaged ranges, again in each pass; Errors, logs that could not be read.
	Found  int64 `json:"found"`
	Errors int64 `json:"errors"`
	// Running says that a pass has begun and is not complete.
	Running   bool      `json:"running"`
	Completed time.Time `json:"completed,omitzero"`
	// Damaged is the number of ranges that are still damaged.
	Damaged int `json:"damaged"`
}

// Logins count the SASL logins on a node's Kafka listeners.
type Logins struct {
	Succeeded       int64 `json:"succeeded"` // re-authentications too
	Failed          int64 `json:"failed"`
	Reauthenticated int64 `json:"reauthenticated"`
	Expired         int64 `json:"expired"` // connections closed for using an expired session
	Dropped         int64 `json:"dropped"` // connections closed before their login
	Pending         int64 `json:"pending"` // open connections that have not logged in
}

// TLSStatus is the state of one listener's TLS.
type TLSStatus struct {
	Listener string     `json:"listener"` // a Kafka listener's name, "http" or "cluster"
	Stores   []TLSStore `json:"stores"`
	// Failures counts failed handshakes by reason.
	Failures map[string]int64 `json:"failures,omitempty"`
}

// TLSStore is the state of a keystore or a truststore.
type TLSStore struct {
	Kind string `json:"kind"` // keystore, truststore or crl
	// Expires is when the first of the certificates in use expires.
	Expires time.Time `json:"expires"`
	// ReloadError says why the present files are not in use.
	ReloadError string `json:"reload_error,omitempty"`
}
