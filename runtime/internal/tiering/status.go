package tiering

import (
	"fmt"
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

// Status is nil for a nil Service.
func (s *Service) Status() *TierStatus {
	if s == nil {
		return nil
	}
	t := s.tier
	status := &TierStatus{
		Requests: t.Requests.Load(), Errors: t.Errors.Load(), UploadedBytes: t.UploadedBytes.Load(), DownloadedBytes: t.DownloadedBytes.Load(),
		CachedBytes: t.CachedBytes(), MergedObjects: t.MergedObjects.Load(),
	}
	s.restores.describe(status)
	if err := t.ReadFailure(); err != nil {
		status.Unreadable = true
		status.warn("cannot read %v", err)
	}
	if scrubber := s.scrubber.Load(); scrubber != nil {
		describeDamage(status, scrubber.Damaged())
	}
	if k := s.keeper.Load(); k != nil {
		s.access.Load().describe(status)
		s.deleter.Load().describe(status)
		k.describe(status)
		s.uploader.Load().describe(status)
	}
	return status
}

func (s *TierStatus) warn(format string, args ...any) {
	s.Warnings = append(s.Warnings, fmt.Sprintf(format, args...))
}
