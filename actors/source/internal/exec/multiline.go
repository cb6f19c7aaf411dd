package exec

import (
	"slices"
	"time"
)

// joinLine moves the line that has just ended to the joiner, and collects the events
// that this completes.
func (c *lineCollector) joinLine() {
	text := slices.Clone(c.text[c.last:])
	if !c.charset.UTF8() {
		text = c.charset.Decode(nil, text)
	}
	c.text, c.split = c.text[:c.last], false
	if c.s.joiner.EndsBefore(text) {
		c.flushJoined()
	}
	if c.s.joiner.Add(text) {
		c.flushJoined()
	}
}

func (c *lineCollector) joining() bool { return c.s.joiner != nil && c.s.joiner.Pending() }

// flushJoined collects the pending event, in the command's character set and in front
// of a line that is not complete.
func (c *lineCollector) flushJoined() {
	body := c.charset.Fixed().Encode(nil, c.s.joiner.Take())
	c.text = slices.Insert(c.text, c.last, body...)
	c.last += len(body)
	c.ends = append(c.ends, c.last)
}

// joinDeadline is when the pending event ends if the command has been silent since
// quiet; zero if there is no such time.
func (c *lineCollector) joinDeadline(quiet time.Time) time.Time {
	if !c.joining() || c.s.joinTimeout == 0 {
		return time.Time{}
	}
	return quiet.Add(c.s.joinTimeout)
}
