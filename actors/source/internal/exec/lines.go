package exec

import (
	"bytes"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/internal/java/charsets"
	"github.com/sluicehq/sluice/persistence/record"
)

// lineCollector cuts a stream of bytes into lines and keeps them until they
// are stored. A line ends with \n, \r or both, as Java reads lines.
type lineCollector struct {
	s       *execSource
	unit    int
	charset *charsets.Charset // with its byte order known, once something was read

	text  []byte
	ends  []int // of the lines in text
	last  int   // where the line that is not complete begins
	split bool  // that line is the rest of one that was too long
	torn  []byte
	skip  bool // the next character is dropped if it is \n
	born  bool // something was read

	truncated bool // the last line lacks its end
}

func newLineCollector(s *execSource) *lineCollector {
	return &lineCollector{s: s, unit: s.charset.Unit(), charset: s.charset}
}

func (c *lineCollector) count() int { return len(c.ends) }

// execBatchBytes ends a batch before it has batchSize lines.
const execBatchBytes = 4 << 20

// full says that there are max lines, or enough bytes, for a batch.
func (c *lineCollector) full(max int) bool { return len(c.ends) >= max || c.last >= execBatchBytes }

// feed takes bytes until a batch is full, and answers the rest.
func (c *lineCollector) feed(b []byte, max int) []byte {
	if c.unit > 1 {
		return c.feedWide(b, max)
	}
	for len(b) > 0 && !c.full(max) {
		if c.skip {
			c.skip = false
			if b[0] == '\n' {
				b = b[1:]
				continue
			}
		}
		n := bytes.IndexAny(b, "\r\n")
		if n < 0 {
			c.add(b)
			return nil
		}
		c.add(b[:n])
		c.line()
		c.skip = b[n] == '\r'
		b = b[n+1:]
	}
	return b
}

// feedWide does so for character sets whose units are two or four bytes.
func (c *lineCollector) feedWide(b []byte, max int) []byte {
	for len(b) > 0 && !c.full(max) {
		n := min(c.unit-len(c.torn), len(b))
		c.torn = append(c.torn, b[:n]...)
		b = b[n:]
		if len(c.torn) < c.unit {
			return nil
		}
		mark := 0
		if !c.born {
			c.charset, mark = c.charset.Sniff(c.torn)
		}
		char := c.charset.UnitAt(c.torn)
		switch {
		case mark > 0, !c.born && char == 0xfeff: // the byte order mark
		case char == '\n' && c.skip:
		case char == '\n', char == '\r':
			c.line()
		default:
			c.add(c.torn)
		}
		c.skip, c.born = char == '\r', true
		c.torn = c.torn[:0]
	}
	return b
}

// add appends to the line that is not complete. One that is longer than
// LineMax becomes several.
func (c *lineCollector) add(b []byte) {
	for len(c.text)-c.last+len(b) > batching.LineLimit(c.split) {
		n := batching.LineLimit(c.split) - (len(c.text) - c.last)
		c.text = append(c.text, b[:n]...)
		b = b[n:]
		if !c.split {
			c.s.counters.Truncated.Add(1)
			c.s.log.Warn("line exceeds the size limit; splitting it into several events", "bytes", batching.LineMax)
		}
		c.line()
		c.split = true
	}
	c.text = append(c.text, b...)
}

func (c *lineCollector) line() {
	if c.s.joiner != nil {
		c.joinLine()
		return
	}
	c.ends = append(c.ends, len(c.text))
	c.last, c.split = len(c.text), false
}

// inLine says that the last line is not complete.
func (c *lineCollector) inLine() bool { return len(c.text) > c.last || len(c.torn) > 0 }

// end makes a line of what is left.
func (c *lineCollector) end() {
	c.add(c.torn)
	c.torn = nil
	if len(c.text) > c.last {
		c.line()
	}
	if c.joining() {
		c.flushJoined()
	}
}

// batch is a new batch of the first n lines; they stay here, for another try.
func (c *lineCollector) batch(n int) *record.Slab {
	batch := record.NewSlab(c.ends[n-1] + batching.Headroom)
	batch.SetTime(time.Now().UnixMilli())
	start := 0
	for _, end := range c.ends[:n] {
		if body := c.text[start:end]; c.s.compat {
			// Flume decodes and encodes; what is malformed does not survive it.
			batch.Append(c.s.charset.Encode(nil, c.charset.Decode(nil, body)))
		} else {
			batch.Append(body)
		}
		start = end
	}
	if c.truncated && n == len(c.ends) {
		batch.SetHeader(n-1, "truncated", []byte("true"))
	}
	return batch
}

// drop forgets the first n lines.
func (c *lineCollector) drop(n int) {
	gone := c.ends[n-1]
	c.text = append(c.text[:0], c.text[gone:]...)
	c.last -= gone
	c.ends = append(c.ends[:0], c.ends[n:]...)
	for i := range c.ends {
		c.ends[i] -= gone
	}
	if cap(c.text) > batching.LineMax/16 && len(c.text) < batching.BlockMax { // one huge line does not stay
		c.text = append(make([]byte, 0, batching.BlockMax), c.text...)
	}
}
