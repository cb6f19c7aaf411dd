package report

import (
	"io"
	"time"

	"github.com/sluicehq/sluice/internal/text/terminal"
)

// The JSON document. Scripts depend on these names: add fields, never change one.
type (
	jsonRun struct {
		Status      Status     `json:"status"`
		Started     time.Time  `json:"started,omitzero"`
		Seconds     float64    `json:"seconds"`
		Interrupted bool       `json:"interrupted"`
		Totals      Totals     `json:"totals"`
		Files       []jsonFile `json:"files"`
	}
	jsonFile struct {
		Path     string        `json:"path"`
		Topology string        `json:"topology,omitempty"`
		Status   Status        `json:"status"`
		Seconds  float64       `json:"seconds"`
		Errors   []jsonFailure `json:"errors"`
		Tests    []jsonTest    `json:"tests"`
	}
	jsonTest struct {
		Name     string        `json:"name"`
		Line     int           `json:"line,omitempty"`
		Status   Status        `json:"status"`
		Seconds  float64       `json:"seconds"`
		Failures []jsonFailure `json:"failures"`
		Notes    []string      `json:"notes,omitempty"`
		Counts   *jsonCounts   `json:"counts,omitempty"`
		// A string, because JavaScript and jq round integers above 2^53.
		Seed         *uint64       `json:"seed,omitempty,string"`
		Replay       string        `json:"replay,omitempty"`
		Timeline     *jsonTimeline `json:"timeline,omitempty"`
		TimelineFile string        `json:"timelineFile,omitempty"`
	}
	jsonFailure struct {
		File    string `json:"file,omitempty"`
		Line    int    `json:"line,omitempty"`
		Message string `json:"message"`
		Diff    string `json:"diff,omitempty"`
		Why     string `json:"why,omitempty"`
		Fix     string `json:"fix,omitempty"`
	}
	jsonCounts struct {
		Sent            int64    `json:"sent"`
		Acknowledged    *int64   `json:"acknowledged"` // null: the source does not acknowledge
		Delivered       int64    `json:"delivered"`
		Lost            int64    `json:"lost"`
		Duplicated      int64    `json:"duplicated"`
		OutOfOrder      int64    `json:"outOfOrder"`
		RecoverySeconds *float64 `json:"recoverySeconds"` // null: delivery did not resume
	}
	jsonTimeline struct {
		IntervalSeconds float64     `json:"intervalSeconds"`
		Sent            []int64     `json:"sent"`
		Delivered       []int64     `json:"delivered"`
		Faults          []jsonFault `json:"faults"`
	}
	jsonFault struct {
		Fault        string  `json:"fault"`
		Target       string  `json:"target,omitempty"`
		StartSeconds float64 `json:"startSeconds"`
		EndSeconds   float64 `json:"endSeconds"`
	}
)

// WriteJSON writes the run as one JSON document. Invalid UTF-8 becomes U+FFFD.
func WriteJSON(w io.Writer, r *Run) error {
	return terminal.WriteJSON(w, jsonRun{
		Status: r.Status(), Started: r.Started, Seconds: seconds(r.Duration), Interrupted: r.Interrupted,
		Totals: r.Totals(), Files: convert(r.Files, fileJSON),
	}, "  ")
}

func fileJSON(f File) jsonFile {
	return jsonFile{
		Path: f.Path, Topology: f.Topology, Status: f.Totals().Status(), Seconds: seconds(f.Duration),
		Errors: convert(f.Errors, failureJSON), Tests: convert(f.Tests, testJSON),
	}
}

func failureJSON(f Failure) jsonFailure { return jsonFailure(f) }

func testJSON(t Test) jsonTest {
	j := jsonTest{
		Name: t.Name, Line: t.Line, Status: t.Status, Seconds: seconds(t.Duration), Failures: convert(t.Failures, failureJSON),
		Notes: t.Notes, Seed: t.Seed, Replay: t.Replay, TimelineFile: t.TimelineFile,
	}
	if c := t.Counts; c != nil {
		j.Counts = &jsonCounts{Sent: c.Sent, Delivered: c.Delivered, Lost: c.Lost, Duplicated: c.Duplicated, OutOfOrder: c.OutOfOrder}
		if !c.Unacknowledged {
			j.Counts.Acknowledged = &c.Acknowledged
		}
		if !c.NotRecovered {
			j.Counts.RecoverySeconds = new(seconds(c.Recovery))
		}
	}
	if l := t.Timeline; l != nil {
		j.Timeline = &jsonTimeline{
			IntervalSeconds: l.Interval.Seconds(),
			Sent:            convert(l.Samples, func(s Sample) int64 { return s.Sent }),
			Delivered:       convert(l.Samples, func(s Sample) int64 { return s.Delivered }),
			Faults: convert(l.Faults, func(f FaultSpan) jsonFault {
				return jsonFault{f.Kind, f.Target, seconds(f.Start), seconds(f.End)}
			}),
		}
	}
	return j
}

// convert maps a slice. The result is never nil, so an empty list is [] and not null.
func convert[From, To any](list []From, f func(From) To) []To {
	out := make([]To, len(list))
	for i, v := range list {
		out[i] = f(v)
	}
	return out
}

func seconds(d time.Duration) float64 { return float64(d.Milliseconds()) / 1000 }
