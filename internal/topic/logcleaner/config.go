package logcleaner

import (
	"math"
	"strconv"
	"strings"
)

// Config is Kafka's log.cleaner configs. The limits are for all threads together.
type Config struct {
	Threads        int
	DedupeBytes    int
	IOBufferBytes  int
	BytesPerSecond float64 // read and written
}

const (
	// A slot gets at least these, whatever the configs say.
	memoryMin = 512 << 10
	readMin   = 16 << 10
	// readShare keeps a read, with the list of its batches, within a quarter of a slot's memory.
	readShare = 16
)

// ParseConfig reads the configs that value returns. One that is empty or below 1 has its default.
func ParseConfig(value func(name string) string) Config {
	number := func(name string, otherwise float64) float64 {
		if n, err := strconv.ParseFloat(strings.TrimSpace(value(name)), 64); err == nil && n >= 1 {
			return n
		}
		return otherwise
	}
	integer := func(name string, otherwise float64) int { return int(min(number(name, otherwise), math.MaxInt32)) }
	return Config{
		Threads:        integer("log.cleaner.threads", 1),
		DedupeBytes:    integer("log.cleaner.dedupe.buffer.size", 128<<20),
		IOBufferBytes:  integer("log.cleaner.io.buffer.size", 512<<10),
		BytesPerSecond: number("log.cleaner.io.max.bytes.per.second", math.MaxFloat64),
	}
}

// share is how a node's memory for compaction is divided.
type share struct{ slots, memoryBytes, readBytes int }

func (c Config) share(budget int64) share {
	total := max(int(min(int64(c.DedupeBytes), budget)), memoryMin)
	slots := min(c.Threads, total/memoryMin)
	return share{slots, total / slots, max(min(c.IOBufferBytes, total/readShare)/slots, readMin)}
}
