// Package period lists the product's periods of over a minute, and lets a test build shorten
// them all by one factor, so that minutes age a cluster as weeks would.
package period

import (
	"fmt"
	"io"
	"os"
	"strconv"
	"sync/atomic"
	"time"
)

// factor is set by the linker alone, so that no setting can shorten a release's retention:
//
//	go build -ldflags "-X github.com/sluicehq/sluice/internal/period.factor=20160" ./cmd/sluice
var factor string

// divisor is factor as a number; 1 unless time is compressed.
var divisor = parseFactor(factor)

func parseFactor(text string) int {
	if text == "" {
		return 1
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		panic(fmt.Sprintf("linked with period.factor=%q: want a whole number from 1", text))
	}
	return n
}

// FiredPrefix begins the line that Fired writes. A period's name follows, and a time in Unix
// nanoseconds that tells its firings apart.
const FiredPrefix = "period fired: "

// Period is a time after which the product does something by itself. Its exported fields never change.
type Period struct {
	Name    string
	Default time.Duration
	// Floor keeps the shortened period longer than what it must outlast and is not shortened,
	// such as elections and retries, and bounds the CPU that it costs.
	Floor time.Duration
	// Setting is what configures the period, if anything does.
	Setting string
	// Effect says what happens when it is over.
	Effect string

	reported atomic.Pointer[time.Time]
}

// Duration is the length in this build of a period that is not configured.
func (p *Period) Duration() time.Duration { return p.Of(p.Default) }

// Of is the length in this build of a configured period. Apply it once to a value.
func (p *Period) Of(configured time.Duration) time.Duration { return p.Shortened(configured, divisor) }

// Shortened is d in a build with that factor. A minute or less stays, and so does a negative
// value, which means unlimited.
func (p *Period) Shortened(d time.Duration, factor int) time.Duration {
	if factor <= 1 || d <= time.Minute {
		return d
	}
	return max(d/time.Duration(factor), p.Floor)
}

// Fired says that the period has had its effect. A build with a factor writes that to stderr,
// at most once a second.
func (p *Period) Fired() {
	if divisor > 1 {
		p.report(os.Stderr, time.Now())
	}
}

// FiredIf calls Fired if over is true, and returns over.
func (p *Period) FiredIf(over bool) bool {
	if over {
		p.Fired()
	}
	return over
}

// FiredOnceIf is FiredIf for a condition that is checked again while it holds. It fires once for
// each at, which is when the period began or ended.
func (p *Period) FiredOnceIf(over bool, at time.Time) bool {
	if over && divisor > 1 {
		p.report(os.Stderr, at)
	}
	return over
}

func (p *Period) report(w io.Writer, at time.Time) {
	last := p.reported.Load()
	if last != nil && at.Sub(*last) < time.Second {
		return
	}
	if p.reported.CompareAndSwap(last, new(at)) {
		_, _ = fmt.Fprintln(w, FiredPrefix+p.Name, at.UnixNano())
	}
}

// Wait returns usual, or compressed in a build with a factor. It is for waits of a minute or less
// that would hold a shortened period up.
func Wait(usual, compressed time.Duration) time.Duration {
	if divisor > 1 {
		return compressed
	}
	return usual
}

// Bytes divides a size by the factor, down to 16 KiB. It is for limits that a steady load takes
// days to reach.
func Bytes(usual int) int { return max(usual/divisor, min(usual, 16<<10)) }
