package sharedlog

const (
	// With appends in flight to so many logs, an fsync for each can cost more than copying their
	// small batches once more. That counts for the next spreadWrites writes.
	severalLogs  = 4
	manyLogs     = 32
	spreadWrites = 1024

	// DeepBytes in flight to each of several logs are worth its own fsync. One producer with Java's
	// defaults averages less: it has up to five batches of 16 KiB in flight to a partition.
	DeepBytes = 64 << 10
)

// Spread decides whether busy logs share an fsync, or write their small batches only once.
type Spread struct {
	severalUntil, manyUntil uint64 // numbers of writes
}

// Note is told how many logs have appends in flight when the write with this number arrives.
func (s *Spread) Note(write uint64, logs int) {
	if logs >= severalLogs {
		s.severalUntil = write + spreadWrites
	}
	if logs >= manyLogs {
		s.manyUntil = write + spreadWrites
	}
}

// Shares decides for a log that usually has so many bytes in flight. When packing is behind, the
// disk is short of bandwidth, and only many logs still gain.
func (s *Spread) Shares(write uint64, usualBytes int64, behind bool) bool {
	return write < s.manyUntil || write < s.severalUntil && usualBytes < DeepBytes && !behind
}
