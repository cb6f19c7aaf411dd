package metadata

// unorderedRestore is the part of State in which an earlier release, which had no Order, marked a
// restore in progress. The mark stays until a restore finishes, and keeps the tier from being purged.
type unorderedRestore struct {
	Restoring bool `json:"restoring,omitempty"`
}

// RestoreIncomplete reports whether a restore has begun, under any release, and not finished.
func (v *View) RestoreIncomplete() bool { return v.Order != nil || v.State.Restoring }
