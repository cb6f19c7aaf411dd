package testfile

import (
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/topologies"
)

// Load is the events that a fault test generates.
type Load struct {
	Subjects Subjects
	Pos      topologies.Pos
	To       Endpoint // a source or a topic
	// Arrives are the sinks and topics at which every event must arrive. If it is
	// empty, the runner derives them from the topology.
	Arrives  []Endpoint
	Rate     int // events per second
	Duration time.Duration
	Keys     int
	// Body and Headers are templates; see Event. Body has {{id}} exactly once.
	Body    string
	Headers map[string]string
}

// Event fills in the templates for one event. id is the runner's stamp, by which it
// finds the event again in whatever arrives; it must need no quoting in JSON.
// seq counts the events from 0, and key is below Keys.
func (l *Load) Event(id string, seq, key int, now time.Time) (body string, headers map[string]string) {
	fill := strings.NewReplacer(
		"{{id}}", id,
		"{{seq}}", strconv.Itoa(seq),
		"{{key}}", strconv.Itoa(key),
		"{{time}}", now.UTC().Format("2006-01-02T15:04:05.000Z"),
		"{{millis}}", strconv.FormatInt(now.UnixMilli(), 10),
	)
	if len(l.Headers) > 0 {
		headers = make(map[string]string, len(l.Headers))
		for name, value := range l.Headers {
			headers[name] = fill.Replace(value)
		}
	}
	return fill.Replace(l.Body), headers
}
