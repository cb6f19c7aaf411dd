package tiering

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// ErrRefused matches the errors of a restore or take-over that the operator has to resolve.
var ErrRefused = errors.New("refused")

func refusal(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrRefused, fmt.Sprintf(format, args...))
}

// TierRestore asks for a cluster in the store, or for some of its topics.
type TierRestore struct {
	// Source is that cluster's directory; it is needed only if there are several.
	Source      string `json:"source,omitempty"`
	DryRun      bool   `json:"dryRun,omitempty"`
	KeepOffsets bool   `json:"keepOffsets,omitempty"`
	// OffsetGap, if set, is how many offsets each partition of a user's topic skips.
	OffsetGap *int64 `json:"offsetGap,omitempty"`
	// Topics, by name or id, are restored into a cluster that goes on running.
	Topics []string `json:"topics,omitempty"`
	// ReplaceExisting deletes the cluster's own topics that have the name of a restored one, with their records.
	ReplaceExisting bool `json:"replaceExisting,omitempty"`
	// Rehearse makes a copy that changes nothing outside its disks.
	Rehearse bool `json:"rehearse,omitempty"`
	// AcceptLoss keeps the cluster's own copy of a topic where each side has records that the other lacks.
	AcceptLoss bool `json:"acceptLoss,omitempty"`
}

// TierRestored is what a restore has brought back.
type TierRestored struct {
	Source  string `json:"source"`
	Cluster string `json:"cluster"`
	// Changed is when the source last stored its metadata.
	Changed time.Time `json:"changed"`
	// Point is the restore point: what was acknowledged before it is back, unless it is named as lost.
	// Group offsets are from then, and records may be newer.
	Point time.Time `json:"point,omitzero"`
	// Stopped is when the source was stopped cleanly, if the store proves that and shows no later run.
	Stopped time.Time `json:"stopped,omitzero"`
	// Complete says that nothing is lost or unknown of what the source had then.
	Complete   bool `json:"complete"`
	Rehearsal  bool `json:"rehearsal"`
	Generation int  `json:"generation,omitempty"`
	// Finished is when the restore ended. With Repeated it was an earlier one, and nothing was changed now.
	Finished time.Time `json:"finished,omitzero"`
	Repeated bool      `json:"repeated,omitempty"`

	Partitions []RestoredPartition `json:"partitions"`
	// Items counts the inventory by kind.
	Items map[string]int `json:"items,omitempty"`
	// Empty are the topics that the store has only the configs of.
	Empty []string `json:"empty,omitempty"`
	// Existing are the topics that the cluster has already, with all that the store has of them.
	Existing []string `json:"existing,omitempty"`
	Groups   []string `json:"groups,omitempty"`
	// Lost is what did not come back, besides records. Unknown is what may be lost or repeated.
	Lost    []string `json:"lost,omitempty"`
	Unknown []string `json:"unknown,omitempty"`
	Notes   []string `json:"notes,omitempty"`
}

// RestoredPartition has the records from Start up to End, and continues at Next.
type RestoredPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Start     int64  `json:"start"`
	End       int64  `json:"end"`
	Next      int64  `json:"next"` // 0 in a dry run, or if it is left as it is
	Bytes     int64  `json:"bytes"`
	MaxTime   int64  `json:"maxTime"` // ms; not positive if there is none
	// Gap counts the offsets that this restore skips beyond the source's last known end.
	Gap int64 `json:"gap"`
	// NotUploaded counts the offsets from End on that the partition is known to have had.
	NotUploaded int64  `json:"notUploaded"`
	Problem     string `json:"problem,omitempty"`
}

func (p RestoredPartition) whole() bool { return p.NotUploaded == 0 && p.Problem == "" }

// Losses describes all that is known not to be back.
func (r *TierRestored) Losses() []string {
	losses := slices.Clone(r.Lost)
	for _, p := range r.Partitions {
		switch {
		case p.Problem != "":
			losses = append(losses, fmt.Sprintf("%s-%d is incomplete: %s", p.Topic, p.Partition, p.Problem))
		case p.NotUploaded > 0 && (!r.Rehearsal || slices.Contains(r.Empty, p.Topic)): // a running cluster is always ahead
			losses = append(losses, fmt.Sprintf("%s-%d has lost %d offsets from %d on, which were not uploaded", p.Topic, p.Partition, p.NotUploaded, p.End))
		}
	}
	return losses
}

func addf(list *[]string, format string, args ...any) {
	*list = append(*list, fmt.Sprintf(format, args...))
}

// lastTopicsRestore is the last restore of chosen topics, for a command that has missed its end.
type lastTopicsRestore struct {
	Order  order        `json:"order"`
	Report TierRestored `json:"report"`
}

// keptReportBytes is below the limit of an object.
const keptReportBytes = 512 << 10

// shortened returns as much of r as the metadata can keep, losses first.
func (r TierRestored) shortened() TierRestored {
	if len(encode(r)) <= keptReportBytes {
		return r
	}
	r.Partitions = slices.DeleteFunc(slices.Clone(r.Partitions), RestoredPartition.whole)
	r.Groups, r.Existing = nil, nil
	last := r.Notes[max(len(r.Notes)-replacedMax-1, 0):] // order.Replaced is there
	r.Notes = append([]string{"this report was too long to keep; it names only the first losses"}, last...)
	for len(encode(r)) > keptReportBytes {
		r.Notes = r.Notes[:(len(r.Notes)+1)/2]
		r.Partitions, r.Empty, r.Lost = r.Partitions[:len(r.Partitions)/2], r.Empty[:len(r.Empty)/2], r.Lost[:len(r.Lost)/2]
	}
	return r
}
