package sink

import (
	"fmt"
	"time"
)

// aside is what a sink or group has written to its dead letters. It belongs to
// the run.
type aside struct {
	records int
	told    time.Time // when the log heard of it last
}

// tellEvery is how often the log hears of dead letters while they go on.
const tellEvery = time.Minute

// setAside tells of the letters that o has just written.
func (d *drain) setAside(o *outlet) {
	d.aside.records += len(o.letters)
	d.Tree.Remark(d.self, fmt.Sprintf("%d events could not be delivered and were written to the dead-letter file %s: %s", d.aside.records, d.DeadLetters, o.why))
	if now := time.Now(); now.Sub(d.aside.told) >= tellEvery {
		d.aside.told = now
		d.Log.Warn("undeliverable events are written to the dead-letter file",
			"sink", o.Name, "events", d.aside.records, "file", d.DeadLetters, "err", o.why)
	}
}
