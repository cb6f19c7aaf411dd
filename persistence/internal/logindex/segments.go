package logindex

// The number of a segment says which folder it is in, so a place needs nothing else.
// Each kind is numbered from one above its constant; a log's own segments from 1.
const (
	PackSegments       = 0x5000_0000
	SharedSegments     = 0x6000_0000
	GenerationSegments = 0x8000_0000
)

// Own reports whether the log's appends were written to segment id.
func Own(id uint32) bool { return id > 0 && id < PackSegments }

// Pack reports whether packing wrote segment id.
func Pack(id uint32) bool { return id >= PackSegments && id < SharedSegments }

// Shared reports whether segment id has batches of many logs.
func Shared(id uint32) bool { return id >= SharedSegments && id < GenerationSegments }
