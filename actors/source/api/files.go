package api

import "time"

// MaxFiles is the longest list that a FileLister is asked for.
const MaxFiles = 1000

// FileLister is a Source that reads files, and can say how far it is behind.
type FileLister interface {
	// Files lists at most limit files; with 0 it only counts. It is called concurrently with
	// Run and must not block, so it answers from memory and may be a few seconds old.
	Files(limit int) FileList
}

// FileList is what a source reads or has yet to read.
type FileList struct {
	// Count and UnreadBytes are of all files, also those that Files leaves out.
	Count       int            `json:"count"`
	UnreadBytes int64          `json:"unreadBytes"`
	Files       []FileProgress `json:"files,omitempty"` // the most unread first, then the last modified
	// EmptyGroups names the file patterns that match nothing, if the source has named ones.
	EmptyGroups []string `json:"emptyGroups,omitempty"`
}

// FileProgress is one file of a FileList. The sizes of a compressed file are those of its content, once that is known.
type FileProgress struct {
	Path      string `json:"path"`
	SizeBytes int64  `json:"sizeBytes"`
	// UnreadBytes are at its end. The events before them are in the agent's ledger, or were skipped.
	UnreadBytes int64     `json:"unreadBytes"`
	Modified    time.Time `json:"modified,omitzero"`
	Note        string    `json:"note,omitempty"` // what is unusual about it
}
