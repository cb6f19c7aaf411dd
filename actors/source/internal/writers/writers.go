// Package writers finds out whether a process has a file open for writing.
package writers

// State is what is known of the processes that write a file.
type State int

const (
	Unknown State = iota
	None
	Open
	Created // by an open that has not written yet, or by a hard link
)
