// Package clock tells actors two times, in ms since the epoch. What is due after a
// while goes by one that runs on evenly when somebody sets the machine's clock.
// The wall time is for what people and other nodes read.
package clock

import "time"

// Clock begins with the wall time of when it was made, and goes on evenly.
type Clock struct {
	began time.Time
	wall  func() time.Time
}

// New returns a clock. wall tells the wall time; nil: the machine does.
func New(wall func() time.Time) *Clock { return &Clock{time.Now(), wall} }

// Read returns the even time, and how far the wall time is ahead of it.
func (c *Clock) Read() (now, ahead int64) {
	t := c.at(time.Now())
	wall := c.Wall().Round(0) // without its monotonic reading
	return t.UnixMilli(), wall.Sub(t).Round(time.Millisecond).Milliseconds()
}

// Wall is the wall time.
func (c *Clock) Wall() time.Time {
	if c.wall != nil {
		return c.wall()
	}
	return time.Now()
}

// Now is the even time.
func (c *Clock) Now() int64 { return c.at(time.Now()).UnixMilli() }

// Until is how long it takes until the even time is at.
func (c *Clock) Until(at int64) time.Duration { return time.UnixMilli(at).Sub(c.at(time.Now())) }

// at goes by the monotonic readings that times of this process carry.
func (c *Clock) at(t time.Time) time.Time { return c.began.Add(t.Sub(c.began)) }
