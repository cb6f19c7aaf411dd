package source

import (
	"os"
	"time"
)

// DenyLeases is as if files had another owner. It returns what undoes that.
func DenyLeases() (undo func()) {
	probeLease = func(*os.File) writers { return writersUnknown }
	return func() { probeLease = leaseWriters }
}

// DeleteAfter sets how long files of unknown writers are kept. It returns what undoes that.
func DeleteAfter(d time.Duration) (undo func()) {
	before := deleteAfter
	deleteAfter = d
	return func() { deleteAfter = before }
}

// Limits that tests have to exceed.
const (
	LineMax        = lineMax
	StoredBytesMax = storedBytesMax
)
