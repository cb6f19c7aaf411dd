package kafkaclient

import (
	"context"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/internal/topic/scaling"
)

// Partition names a partition.
type Partition struct {
	Topic string
	Index int32
}

// String is "orders/3". A topic's name has no slash.
func (p Partition) String() string { return p.Topic + "/" + strconv.Itoa(int(p.Index)) }

// ParsePartition is the inverse of String.
func ParsePartition(s string) (Partition, bool) {
	topic, text, ok := strings.Cut(s, "/")
	n, err := strconv.ParseInt(text, 10, 32)
	return Partition{topic, int32(n)}, ok && err == nil
}

// Position is a place between two records. The offset alone is ambiguous once a topic
// was recreated or a partition truncated.
type Position struct {
	TopicID     [16]byte // zero: unknown
	Offset      int64    // of the next record; none if unknown
	Epoch       int32    // leader epoch of the record before; none if unknown
	Incarnation scaling.Incarnation
	Copy        int64  // a topiccopy.Copy.Created; zero: none, or unknown
	Sum         uint32 // in a Copy, that of the record before; zero: unknown
}

// none stands for an unknown offset or epoch.
const none = -1

// start is the position for franz-go, which checks the epoch for truncation.
func (p Position) start() kgo.Offset {
	return kgo.NewOffset().At(p.Offset).WithEpoch(p.Epoch)
}

// at is another position in the same log.
func (p Position) at(offset int64, epoch int32) Position {
	p.Offset, p.Epoch, p.Sum = offset, epoch, 0
	return p
}

// with is the same place as other, in what p knows of the log.
func (p Position) with(other Position) Position {
	p.Offset, p.Epoch, p.Sum = other.Offset, other.Epoch, other.Sum
	return p
}

// After is the position that follows a record of the same log.
func (p Position) After(r *kgo.Record) Position {
	if p = p.at(r.Offset+1, r.LeaderEpoch); p.Copy != 0 {
		p.Sum = crc32.Update(uint32(recordfield.StoredMillis(r)), crc32.IEEETable, r.Value)
	}
	return p
}

// replacedBy reports whether now is known to be in another log of the same name.
func (p Position) replacedBy(now Position) bool {
	return differ(p.TopicID, now.TopicID) || p.Incarnation.ReplacedBy(now.Incarnation)
}

// sameLog reports whether p's offset can mean the same record in the log of now.
func (p Position) sameLog(now Position) bool {
	return !p.replacedBy(now) && (p.Copy == now.Copy || p.Copy == 0 || now.Copy == 0)
}

// differ reports whether two topic IDs are known to be of different topics.
func differ(a, b [16]byte) bool { return a != b && a != [16]byte{} && b != [16]byte{} }

// Batch is consecutive records of one partition.
type Batch struct {
	Partition Partition
	// Records is empty if the position has jumped: what was stored about the
	// partition's earlier positions no longer holds.
	Records       []*kgo.Record
	Next          Position // after the records; pass it to Settle
	HighWatermark int64
}

// progress is how far a Consumer is in one partition. It outlives assignments and clients.
type progress struct {
	next      Position   // after what was handed out, or will be without another fetch
	pending   []Position // handed out and not settled, oldest first
	settled   Position
	committed int64 // the group is at least here, and all before is settled; 0: unknown
	dirty     bool  // settled has to be committed
	owned     bool  // assigned to this member
	live      bool  // next comes from this run, not from a checkpoint
	outdated  bool  // the client fetches at an offset of a removed partition, or of an earlier copy
	recopied  bool  // the latter; nothing may be committed
	reused    bool  // see lastRead.Reused
	// consumed is set once a record was read; since is just after that record's
	// timestamp unless that lay in the future, and before that the time of the assignment.
	consumed bool
	since    time.Time
}

// advance notes that everything before to is handed out.
func (p *progress) advance(to Position) {
	p.next, p.pending = to, append(p.pending, to)
}

// jump moves to an unrelated position. What is settled from before must not be committed any more.
func (p *progress) jump(to Position) {
	p.next, p.pending, p.settled, p.dirty = to, nil, Position{Offset: none}, false
	p.committed = 0
}

// settle reports whether at was pending, and makes it the position to commit.
func (p *progress) settle(at Position) bool {
	i := slices.Index(p.pending, at)
	if i < 0 {
		return false
	}
	p.pending, p.settled, p.dirty = p.pending[i+1:], at, true
	return true
}

// defaultOffsetRetention is Kafka's, for a broker that does not tell its own.
const defaultOffsetRetention = 7 * 24 * time.Hour

// groupChange is what has happened to the group's offset of a partition since this member's last run.
type groupChange string

const (
	unchanged     groupChange = ""
	offsetExpired groupChange = "the group's offset has expired"
	offsetMissing groupChange = "the group has no offset, perhaps because the first commit was interrupted"
	offsetDeleted groupChange = "the group or its offset was deleted"
	offsetMoved   groupChange = "the group's offset was moved by another member or a tool"
	otherGroup    groupChange = "group.id has changed"
	otherCluster  groupChange = "the cluster has changed"
)

// overrides reports whether the group counts, and not the checkpoint.
func (c groupChange) overrides() bool {
	return c != unchanged && c != offsetExpired && c != offsetMissing
}

// groupState is what a member finds when it is first assigned a partition.
type groupState struct {
	cluster, group string
	offset         int64
	// mayHaveExpired says that the member was away for longer than the broker keeps offsets.
	// Nothing else tells an expired offset from a deleted one.
	mayHaveExpired bool
}

// changeTo compares the last commit with the group as it is now.
func (c commitment) changeTo(now groupState, checkpoint int64) groupChange {
	switch {
	case c.Group != "" && c.Group != now.group:
		return otherGroup
	case c.Overridden:
		return offsetMoved
	case now.offset == none && c.Before == none: // or it is deleted, or a new one and c names no group; see upgrade.go
		return offsetMissing
	case now.offset == c.Before || now.offset == c.Now: // also in a cluster that has taken the group over
		return unchanged
	case c.Cluster != "" && c.Cluster != now.cluster:
		return otherCluster
	case now.offset == none && now.mayHaveExpired:
		return offsetExpired
	case now.offset == none:
		return offsetDeleted
	case c.Now != none && c.Now < now.offset && now.offset <= checkpoint: // a power cut has lost the last saves
		return unchanged
	}
	return offsetMoved
}

// offsetRetention asks one of the brokers how long it keeps the offsets of an empty group.
func (m *Monitor) offsetRetention(ctx context.Context, brokers []int32) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	described, _ := kadm.NewClient(m.client).DescribeBrokerConfigs(ctx, brokers[:min(1, len(brokers))]...) // ACLs often deny it
	for _, broker := range described {
		for _, config := range broker.Configs {
			if config.Key != "offsets.retention.minutes" {
				continue
			}
			const minutesMax = 100 * 365 * 24 * 60 // the usual way to say "never" overflows a Duration
			if minutes, err := strconv.ParseInt(config.MaybeValue(), 10, 64); err == nil && minutes > 0 {
				return time.Duration(min(minutes, minutesMax)) * time.Minute
			}
		}
	}
	return defaultOffsetRetention
}
