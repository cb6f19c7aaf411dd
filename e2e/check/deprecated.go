package check

import (
	"github.com/sluicehq/sluice/internal/load/checker"
	"github.com/sluicehq/sluice/internal/load/freeport"
)

// Deprecated: these are a part of sluice's implementation, in internal/load/checker.
type (
	Outcome   = checker.Outcome
	Sent      = checker.Sent
	Txn       = checker.Txn
	Moved     = checker.Moved
	Writer    = checker.Writer
	History   = checker.History
	Violation = checker.Violation
	Entry     = checker.Entry
	Partition = checker.Partition
	Reads     = checker.Reads
	Report    = checker.Report
	Stamp     = checker.Stamp
	Stream    = checker.Stream
)

// Deprecated: these are a part of sluice's implementation, in internal/load/checker.
const (
	Unknown   = checker.Unknown
	Committed = checker.Committed
	Aborted   = checker.Aborted
)

// Deprecated: the code is in internal/load/checker.
func Judge(h *History, reads Reads) *Report { return checker.Judge(h, reads) }

// Deprecated: the code is in internal/load/checker.
func NewStream(h *History) *Stream { return checker.NewStream(h) }

// Deprecated: the code is in internal/load/checker.
func ParseStamp(b []byte) (Stamp, error) { return checker.ParseStamp(b) }

// Deprecated: the code is in internal/load/freeport.
func FreePort() (int, error) { return freeport.Port() }

// Deprecated: the code is in internal/load/freeport.
func FreeAddr() (string, error) { return freeport.Addr() }
