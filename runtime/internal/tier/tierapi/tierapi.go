// Package tierapi is what an operator asks of the tier and reads of it, as the admin API carries it.
package tierapi

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// TierStatus is the state of a node's tiered storage. Counters begin with the process.
type TierStatus struct {
	Requests        int64 `json:"requests"`
	Errors          int64 `json:"errors"`
	UploadedBytes   int64 `json:"uploadedBytes"`
	DownloadedBytes int64 `json:"downloadedBytes"`
	CachedBytes     int64 `json:"cachedBytes"`
	// MergedObjects counts the objects that this node has merged into larger ones.
	MergedObjects int64 `json:"mergedObjects"`
	// LagSeconds is the age of the oldest record that waits for its upload.
	LagSeconds float64 `json:"lagSeconds"`
	// Failing counts the partitions, and the catalog, whose last change in the store has failed.
	Failing int `json:"failing"`
	// Unreadable says that objects are missing, or that a read has failed within the last minute.
	Unreadable bool     `json:"unreadable"`
	Warnings   []string `json:"warnings,omitempty"`
	// RestorePoint is the time before which the store has all that was acknowledged: of the whole cluster with
	// Backup, and else of tiered topics. Without a point, its age counts from the first use of the store.
	RestorePoint           time.Time `json:"restorePoint,omitzero"`
	RestorePointAgeSeconds float64   `json:"restorePointAgeSeconds,omitempty"`
	Backup                 bool      `json:"backup,omitempty"`
	// RestorePointLacks names the partitions of which RestorePoint does not hold, since they were offline.
	RestorePointLacks string `json:"restorePointLacks,omitempty"`
	// RestoreStep is what a restore is doing that this node runs or waits for.
	RestoreStep string `json:"restoreStep,omitempty"`
	// RestoreDone and RestoreTotal count the partitions of that step.
	RestoreDone  int64 `json:"restoreDone,omitempty"`
	RestoreTotal int64 `json:"restoreTotal,omitempty"`
}

// Warn adds a warning to s.
func Warn(s *TierStatus, format string, args ...any) {
	s.Warnings = append(s.Warnings, fmt.Sprintf(format, args...))
}

// Timestamp is how warnings and reports write a time.
func Timestamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// ErrRefused matches the errors of a restore or take-over that the operator has to resolve.
var ErrRefused = errors.New("refused")

// Refusal returns an error that matches ErrRefused.
func Refusal(format string, args ...any) error {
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

// PasswordOf begins a note on a login; see NoteLogin.
func PasswordOf(user string) string { return fmt.Sprintf("the password of user %.250q", user) }

// NoteLogin tells the user who gets a report that it concerns their own password.
func NoteLogin(r *TierRestored, user string) {
	for i, note := range r.Notes {
		if strings.HasPrefix(note, PasswordOf(user)) {
			r.Notes[i] += ". That is your own login: after the restore, log in as you did on the source"
		}
	}
}

// TierTakeOver lets a restored cluster delete the files that it has inherited.
type TierTakeOver struct {
	// Confirm makes the change; without it the answer only says what it would do.
	Confirm bool `json:"confirm,omitempty"`
	// AcceptLoss allows it although the store has something newer, or is lost.
	AcceptLoss bool `json:"acceptLoss,omitempty"`
	// Force allows it although another copy of the cluster runs, which is then fenced.
	Force bool `json:"force,omitempty"`
}

// TierTakenOver answers TierTakeOver.
type TierTakenOver struct {
	Sources []string `json:"sources"` // directories of the store
	// Unused describes the records there that this cluster does not have, and so deletes.
	Unused []string `json:"unused,omitempty"`
	// Recreated says that the store had lost the cluster's files, and that it starts over there.
	Recreated bool `json:"anew,omitempty"`
}
