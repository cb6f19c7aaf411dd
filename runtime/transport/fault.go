package transport

import (
	"bytes"
	"time"
)

// Frame is what a Filter is told of one that arrives.
type Frame struct {
	From, To int32
	Lane     Lane
	Bytes    int
}

// Fate is what becomes of a frame; the zero Fate is that it arrives. Frames
// with different delays overtake each other.
type Fate struct {
	Drop  bool
	Again int // times more
	Delay time.Duration
}

// Filter decides what becomes of a frame that arrives. Several goroutines call
// it.
type Filter func(Frame) Fate

func (f Fate) apply(delayed *delayQueue, payload []byte, accept func([]byte)) {
	if f.Drop {
		return
	}
	for range f.Again {
		again := bytes.Clone(payload)
		delayed.after(f.Delay, func() { accept(again) })
	}
	delayed.after(f.Delay, func() { accept(payload) })
}
