// Package linkapi has the types of cluster links that the broker, the admin API and the
// command line share.
package linkapi

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/release"
)

// State is that of a link or of one of its topics.
type State string

// A topic goes from Mirroring through Stopping and Sealing to Promoted. It is Frozen during a
// reverse, and from a rollback on. The other states are those of links alone.
const (
	Mirroring  State = "mirroring"
	Stopping   State = "stopping"
	Sealing    State = "sealing"
	Promoted   State = "promoted"
	Frozen     State = "frozen"
	Paused     State = "paused"
	Rehearsing State = "rehearsing"
	Reversing  State = "reversing"
	RolledBack State = "rolled-back"
)

// MirrorKind is the kind of the metadata object, named by a topic id, that ties a topic to a link.
const MirrorKind = "mirror"

// RehearsalKind is the kind of the objects that hold a standby's state from before its rehearsal,
// and the lineage.Fence.By of that rehearsal.
const RehearsalKind = "link-rehearsal"

// MirrorPolicy is the part of that object that partitions go by.
type MirrorPolicy struct {
	State   State `json:"state"`
	Standby bool  `json:"standby,omitempty"`
	// Rehearsal says that test clients may have written after the copied records. Those must outlast
	// the rehearsal, so the topic is not trimmed, compacted or deleted.
	Rehearsal bool `json:"rehearsal,omitempty"`
	// HiddenRanges are by partition, ascending. They describe this cluster's logs, in every State.
	HiddenRanges map[int32][]HiddenRange `json:"cuts,omitempty"`
	// Promotion is nil for a standby, and if the time of the promotion is unknown.
	Promotion *Promotion `json:"promotion,omitempty"`
	// Inherited, on a standby's topic, is its promotion into a primary.
	Inherited *InheritedPromotion `json:"inherited,omitempty"`
	// CutOverAt is when the copy was stopped, in Unix milliseconds. Group offsets are retained from then.
	CutOverAt int64 `json:"cutOverAt,omitempty"`
}

// InheritedPromotion keeps the records below Ends on a standby for as long as on its primary.
type InheritedPromotion struct {
	Promotion
	Ends []int64 `json:"ends"`
}

// Promotion decides how long a topic keeps the records that it has copied: see partition.Copied.
type Promotion struct {
	At int64 `json:"at"` // Unix milliseconds
	// Retention has the source's retention.ms and retention.bytes.
	Retention map[string]string `json:"retention"`
	// Source is the cluster id that the topic's clients have left. It outlives the link.
	Source string `json:"source,omitempty"`
}

// HiddenRange is the stored form of partitionlog.HiddenRange.
type HiddenRange struct {
	From  int64           `json:"from"`
	To    int64           `json:"to"`
	Epoch int32           `json:"epoch"`
	Open  map[int64]int64 `json:"open,omitempty"`
}

// LinkSettings are what a user chooses, apart from credentials.
type LinkSettings struct {
	From     string   `json:"from,omitempty"`
	Topics   []string `json:"topics,omitempty"`
	Exclude  []string `json:"exclude,omitempty"`
	Groups   []string `json:"groups,omitempty"`
	Skip     []string `json:"skip,omitempty"`
	Throttle int64    `json:"throttle,omitempty"`
	SkipGaps bool     `json:"skipGaps,omitempty"`
	Standby  bool     `json:"standby,omitempty"`
}

// LinkRequest is the body of every operation. Each reads the fields that concern it.
type LinkRequest struct {
	Name string `json:"name"`
	LinkSettings
	Config       map[string]string `json:"config,omitempty"`
	AllowActive  bool              `json:"allowActiveGroups,omitempty"`
	DryRun       bool              `json:"dryRun,omitempty"`
	CopyBack     *bool             `json:"copyBack,omitempty"`
	DeleteTopics bool              `json:"deleteTopics,omitempty"`
	AcceptSource bool              `json:"acceptSource,omitempty"`
	Force        bool              `json:"force,omitempty"`
	Rehearse     bool              `json:"rehearse,omitempty"`
	OffsetGap    *int64            `json:"offsetGap,omitempty"`
	Revoke       bool              `json:"revoke,omitempty"`
	Import       *LinkImport       `json:"import,omitempty"`
	Job          string            `json:"job,omitempty"`
}

// LinkResult answers every operation.
type LinkResult struct {
	Job        string          `json:"job,omitempty"`
	Progress   string          `json:"progress,omitempty"`
	Waiting    []string        `json:"waiting,omitempty"`
	Summary    string          `json:"summary,omitempty"`
	Problems   []string        `json:"problems,omitempty"`
	Notes      []string        `json:"notes,omitempty"`
	Partitions []LinkPartition `json:"partitions,omitempty"`
	Plan       *LinkPlan       `json:"plan,omitempty"`
	// The rest reports a cut-over. All that the source had acknowledged before Point is here.
	Point      time.Time `json:"point,omitzero"`
	Generation int       `json:"generation,omitempty"`
	Lost       []string  `json:"lost,omitempty"`
	MayRepeat  []string  `json:"mayRepeat,omitempty"`
	Unknown    []string  `json:"unknown,omitempty"`
}

// LinkPlan is the size of a copy. Numbers are -1 where the source does not tell.
type LinkPlan struct {
	Topics    []string `json:"topics"`
	Bytes     int64    `json:"bytes"`
	DiskBytes int64    `json:"diskBytes"`
	FreeBytes int64    `json:"freeBytes"`
	Seconds   int64    `json:"seconds"`
}

// LinkStatus is a link at one moment.
type LinkStatus struct {
	Name string `json:"name"`
	LinkSettings
	State      State           `json:"state"`
	Mirrors    int             `json:"mirrors"`
	Lag        int64           `json:"lag"`
	Synced     time.Time       `json:"synced,omitzero"`
	Point      time.Time       `json:"point,omitzero"`
	Problems   []string        `json:"problems,omitempty"`
	Notes      []string        `json:"notes,omitempty"`
	Partitions []LinkPartition `json:"partitions,omitempty"`
	// SourceRelease is set once the link has reached a source that is a sluice.
	SourceRelease release.Number `json:"sourceRelease,omitempty"`
	// These are set while topics are copied back to the source.
	CopyBackLag    *int64    `json:"copyBackLag,omitempty"`
	CopyBackSynced time.Time `json:"copyBackSynced,omitzero"`
}

// LinkPartition is one partition of a link. Offsets and the lag are -1 where they are unknown.
type LinkPartition struct {
	Topic     string    `json:"topic"`
	Partition int32     `json:"partition"`
	State     State     `json:"state"`
	Start     int64     `json:"start"`
	End       int64     `json:"end"`
	Next      int64     `json:"next,omitempty"` // where it continues after a failover
	SourceEnd int64     `json:"sourceEnd"`
	Lag       int64     `json:"lag"`
	Seen      time.Time `json:"seen,omitzero"`
	Checksum  string    `json:"checksum,omitempty"`
	Problem   string    `json:"problem,omitempty"`
	// CopyBackLag is set while the partition is copied back to the source.
	CopyBackLag *int64 `json:"copyBackLag,omitempty"`
}

// LinkImport is one step of an import from files.
type LinkImport struct {
	Cluster string                     `json:"cluster,omitempty"`
	Topics  []ImportedTopic            `json:"topics,omitempty"`
	Batches *ImportedBatches           `json:"batches,omitempty"`
	Items   map[string]json.RawMessage `json:"items,omitempty"`
	Offsets []ImportedOffset           `json:"offsets,omitempty"`
	Finish  bool                       `json:"finish,omitempty"`
}

// ImportedTopic is a topic as its files describe it.
type ImportedTopic struct {
	Name       string            `json:"name"`
	ID         string            `json:"id,omitempty"`
	Partitions int               `json:"partitions"`
	Configs    map[string]string `json:"configs,omitempty"`
}

// ImportedBatches are the next bytes of a partition's segments.
type ImportedBatches struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Data      []byte `json:"data,omitempty"`
	Start     int64  `json:"start"`
	End       int64  `json:"end"`
	Epoch     int32  `json:"epoch"`
}

// ImportedOffset is a committed offset.
type ImportedOffset struct {
	Group     string `json:"group"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Metadata  string `json:"metadata,omitempty"`
}

// The kinds of items: what a link copies besides topics and offsets. An item's key is its kind, a
// space and its name.
const (
	ACL      = "ACL"
	Quota    = "quota"
	User     = "user"
	Topology = "topology"
	Standby  = "standby" // a principal that may read users and topologies
)

// patternsMax bounds a list of patterns, in bytes.
const patternsMax = 64 << 10

// Filter returns a test for names that wholly match one of the regular expressions include, if
// there are any, and none of exclude.
func Filter(include, exclude []string) (func(string) bool, error) {
	var compiled []*regexp.Regexp
	size := 0
	for _, pattern := range slices.Concat(include, exclude) {
		if size += len(pattern) + 1; size > patternsMax {
			return nil, fmt.Errorf("the patterns are longer than %d bytes", patternsMax)
		}
		re, err := regexp.Compile("^(?:" + pattern + ")$")
		if err != nil || strings.TrimSpace(pattern) == "" {
			return nil, fmt.Errorf("%.100q is not a regular expression such as orders.*", pattern)
		}
		compiled = append(compiled, re)
	}
	return func(name string) bool {
		matches := func(re *regexp.Regexp) bool { return re.MatchString(name) }
		return (len(include) == 0 || slices.ContainsFunc(compiled[:len(include)], matches)) && !slices.ContainsFunc(compiled[len(include):], matches)
	}, nil
}

// Internal reports whether a topic holds a broker's own state, which is never copied.
func Internal(topic string) bool {
	return inventory.RoleOf(topic) == inventory.Internal
}
