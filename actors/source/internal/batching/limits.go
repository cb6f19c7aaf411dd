// Package batching holds the rules by which sources size their batches, end them at
// checkpoints and hand them over.
package batching

const (
	// BlockMax is the most that is read at once; what an interceptor adds fits
	// behind it in the same pooled buffer.
	BlockMax = 256<<10 - Headroom
	// Headroom is the room in a batch for what interceptors add.
	Headroom = 8 << 10
	// LineMax is the longest line; what is longer becomes several records.
	LineMax = 64 << 20
	// restMax is the size of the further records of such a line. It is split in any
	// case, and small pieces keep an endless one cheap.
	restMax = 1 << 20
)

// LineLimit is the longest next record, given whether the one before was cut.
func LineLimit(split bool) int {
	if split {
		return restMax
	}
	return LineMax
}

// StoredBytesMax is the most that goes to a channel on disk at once, and so the largest
// body there. With headers it stays below the 256 MiB that the store takes.
const StoredBytesMax = 192 << 20

// LineBatchMax bounds the records of a batch, also of datagrams.
const LineBatchMax = 1000
