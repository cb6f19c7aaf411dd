package batching

import "github.com/sluicehq/sluice/actors/source/api"

// Limiter is an api.Out that knows its channels.
type Limiter interface {
	// BatchLimit is the most records that every channel takes at once.
	BatchLimit() int
}

// Fit lowers a batch size to what out stores in one transaction with the checkpoint. A larger
// batch goes in pieces, which a crash between them would repeat.
func Fit(out api.Out, size int) int {
	if l, ok := out.(Limiter); ok {
		size = min(size, l.BatchLimit())
	}
	return max(size, 1)
}
