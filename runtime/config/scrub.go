package config

import (
	"fmt"
	"time"

	"github.com/dustin/go-humanize"
)

// Scrub is how a node verifies its stored batches in the background.
type Scrub struct {
	Interval time.Duration // between the starts of two passes; 0: no scrub
	Rate     int64         // bytes a second; 0: the default
}

const (
	scrubIntervalMin = time.Second
	scrubRateMin     = 64 << 10
	scrubRateDefault = 8 << 20
)

// WithDefaults fills in Rate.
func (s Scrub) WithDefaults() Scrub {
	if s.Rate <= 0 {
		s.Rate = scrubRateDefault
	}
	return s
}

func scrubInterval(n *Node, text string) error {
	d, err := time.ParseDuration(text)
	if err != nil || d != 0 && d < scrubIntervalMin {
		return fmt.Errorf("%q is not a duration of at least %v, such as 24h, or 0 for no scrub", text, scrubIntervalMin)
	}
	n.Scrub.Interval = d
	return nil
}

func scrubRate(n *Node, text string) (err error) {
	if n.Scrub.Rate, err = memorySize(text, 0); err != nil || n.Scrub.Rate < scrubRateMin {
		return fmt.Errorf("%q is not a number of bytes a second of at least %s, such as 8MiB; scrub-interval 0 turns the scrub off", text, humanize.IBytes(scrubRateMin))
	}
	return nil
}
