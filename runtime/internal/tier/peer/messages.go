// Package peer is what the nodes ask each other about the tier, and the client that asks.
// The messages are JSON. A node refuses a Request with a field that it does not know.
package peer

import (
	"cmp"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
)

// Request asks a node about itself, and about those of the named partitions that it leads.
type Request struct {
	// Report asks for Report.Leaders, and Final says that it is for a node that stops.
	Report, Final bool
	Demands       []Demand
	Command       *Command `json:",omitempty"`
	// Disks asks only for Report.MayBeClone, which a node answers during its start too.
	Disks bool `json:",omitempty"`
	// Point has the controller make a restore point.
	Point bool
	// Made is the time of one that it has made.
	Made        time.Time `json:",omitzero"`
	Comparisons []Comparison
	Refills     []Refill
	// Sources are the incarnations that Refills read.
	Sources []tierstore.IncarnationID
	// CatchUp has the node apply all changes of the metadata first.
	CatchUp bool
	// Written asks whether the node has records of a topic.
	Written *controller.TopicID `json:",omitempty"`
	// Deleted are topics of which the node must have nothing left.
	Deleted []controller.TopicID
}

// Report answers a Request.
type Report struct {
	Store            string // see metadata.Progress.Store
	Backup, Draining bool
	Delivering       bool `json:",omitempty"` // it stops, and its sinks are not done
	Leaders          []LeaderReport
	Compared         []Compared
	Refilled         []Refilled
	Outcome          *Outcome `json:",omitempty"`
	Written          bool     `json:",omitempty"`
	MayBeClone       bool     `json:",omitempty"` // see guard.Guard.Genuine
}

// Place is a partition. Unlike its name, it is not that of a later topic too.
type Place struct {
	Topic controller.TopicID
	Index int32
}

// In names its directory in the store.
func (at Place) In(topic string, backup bool) tierstore.Partition {
	return tierstore.Partition{Name: partition.ID{Topic: topic, Index: at.Index}.String(), TopicID: at.Topic, Index: at.Index, Backup: backup}
}

// LeaderReport is what its leader knows of a partition.
type LeaderReport struct {
	Place
	Epoch              int32
	Start, Stable, End record.Offset
	Peak               lineage.Peak `json:",omitempty"`
	// Gap counts the offsets before End that are known to have no records.
	Gap record.Offset `json:",omitempty"`
	// Stored is the offset below which the store has all of it, and BackupStart where its backup begins.
	Stored, BackupStart record.Offset
	// Backup says that the store gets transactions with their markers. A tier gets their outcomes instead.
	Backup bool `json:",omitempty"`
	// Exempt says that it is not to be uploaded now.
	Exempt  bool   `json:",omitempty"`
	Failure string `json:",omitempty"` // of the last upload
}

// Demand asks a leader to upload up to To without delay, and allows its backup to begin at Keep.
type Demand struct {
	Place
	To, Keep record.Offset
	// Final says that the node which asks is stopping, so nothing may hold records back.
	Final bool `json:",omitempty"`
}

// Comparison asks whether a partition has the store's last batch, and the offsets below Reached.
type Comparison struct {
	Place
	Last    tierstore.BatchID
	Reached record.Offset
	// Lowered are retention configs to try on it.
	Lowered map[string]string `json:",omitempty"`
}

// Compared answers a Comparison.
type Compared struct {
	Place
	Has, Reached           bool
	Last                   tierstore.BatchID // its last records on the disk
	Start, LocalStart, End record.Offset
	Epoch                  int32
	Compacted, Refilling   bool
	Peak                   lineage.Peak
	StoredAt               int64 // of Last, in ms; not positive if that is unknown
	// Retained is where its own retention would begin its local log. WouldExpire says that Lowered would delete more records.
	Retained       record.Offset
	RetentionBytes int64
	WouldExpire    bool
	// UnexpiredEnd is the end of its tier, or 0 if all of that is older than retention.ms.
	UnexpiredEnd record.Offset `json:",omitempty"`
	// Dropped are the offsets that a repair has dropped.
	Dropped []tierstore.Range `json:",omitempty"`
	// Gaps are the widest gaps of its local log, of any cause. It is nil while it waits for the store.
	Gaps []tierstore.Range
}

// Refill is what the leader of a partition does in a restore, or after losing its log. It goes by
// the log's end, so any leader can repeat or continue it.
type Refill struct {
	Place
	// Epoch is what its leader epoch must exceed.
	Epoch int32
	// With Tiered, it continues the store's tier, which ends at TierEnd.
	Tiered  bool
	TierEnd record.Offset
	// It copies the backup up to End, skips the offsets up to Next, and then begins at Start.
	Start, End, Next record.Offset
	// Stage has it only upload its own records from Start to End, for the log that will replace it.
	Stage bool `json:",omitempty"`
	// Below StagedEnd it copies those instead of the backup. Hole says that they end before it.
	StagedEnd record.Offset `json:",omitempty"`
	Hole      bool          `json:",omitempty"`
	// Mirror says that its source will end its open transactions.
	Mirror bool
	// Peak is that of the source's log; 0 keeps its own.
	Peak lineage.Peak `json:",omitempty"`
	partition.SavedState
}

// Refilled answers a Refill, which is done unless it has a Failure.
type Refilled struct {
	Place
	End              record.Offset
	Problem, Failure string
	// Replaced are the offsets of intact batches that gave way to abort markers.
	Replaced []string `json:",omitempty"`
}

// AddTo returns the problem to report, given the one that was known before this turn.
func (r Refilled) AddTo(known string) string {
	problem := cmp.Or(known, r.Problem)
	if len(r.Replaced) > 0 {
		problem += "; markers that abort the transactions open there replace offsets " + plural.Some(r.Replaced, 3)
	}
	return problem
}

// Command is a restore or a take-over for the controller. The node that the operator has asked
// repeats it until it is done. One controller runs an ID once, and the next may run it again.
type Command struct {
	ID       string
	Restore  *tierapi.TierRestore
	TakeOver *tierapi.TierTakeOver
}

// Outcome answers a Command. It has only Progress until it is Done.
type Outcome struct {
	Progress  RestoreProgress
	Done      bool
	Restored  tierapi.TierRestored
	TakenOver tierapi.TierTakenOver
	Failure   *CommandError
}

// RestoreProgress is a step of a restore, with its count of partitions.
type RestoreProgress struct {
	Step        string
	Done, Total int64
}

// CommandError is an error on its way between nodes.
type CommandError struct {
	Text    string
	Refused bool
}

func (e *CommandError) Error() string { return e.Text }

func (e *CommandError) Is(target error) bool { return e.Refused && target == tierapi.ErrRefused }
