package standin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/pipeline/journalfilter"
)

// commonFields are the fields that a test can give to a journald source that makes headers of all.
var commonFields = []string{
	"_HOSTNAME", "_SYSTEMD_UNIT", "SYSLOG_IDENTIFIER", "SYSLOG_FACILITY", "PRIORITY",
	"_PID", "_UID", "_GID", "_COMM", "_EXE", "_TRANSPORT", "MESSAGE_ID", "CONTAINER_NAME",
}

// journalProducer writes each entry as a line of JSON, which a taildir source
// reads and an expr interceptor unpacks. Only systemd can write a journal.
type journalProducer struct {
	*tailProducer
	headers         []string // that the source makes
	units, excluded journalfilter.Units
	priorities      []string
}

func swapForJournalFile(c *component) {
	swapForTaildir(c)
	f := &journalProducer{tailProducer: c.source.producer.(*tailProducer), headers: []string{"timestamp"}}
	c.source.producer = f
	var unitsErr, excludedErr, priorityErr error
	f.units, unitsErr = journalfilter.ParseUnits(c.Settings.List("units"))
	f.excluded, excludedErr = journalfilter.ParseUnits(c.Settings.List("excludeUnits"))
	f.priorities, priorityErr = journalfilter.Priorities(c.Settings.String("priority"))
	c.ok(errors.Join(unitsErr, excludedErr, priorityErr))

	for _, name := range c.Settings.List("fields") {
		if name == "*" {
			f.headers = append(f.headers, commonFields...)
		} else {
			f.headers = append(f.headers, name)
		}
	}
	const name = "sluice-test"
	prefix := "interceptors." + name + "."
	c.values["interceptors"] = name + " " + c.values["interceptors"]
	c.values[prefix+"type"] = "expr"
	c.values[prefix+"filter"] = "json.accepted"
	c.values[prefix+"body"] = "json.message"
	for _, header := range f.headers {
		c.values[prefix+"headers."+header] = fmt.Sprintf("json.fields[%q]", header)
	}
}

func (f *journalProducer) check(e Event) error {
	if !utf8.ValidString(e.Body) {
		return errors.New("the stand-in of a journal is fed with JSON, so a body must be UTF-8")
	}
	allowed := slices.Concat(f.headers, []string{"_SYSTEMD_UNIT", "PRIORITY"})
	slices.Sort(allowed)
	return onlyHeaders(e, "this journald source", slices.Compact(allowed)...)
}

// accepts applies the source's filter to the fields that the test has given.
func (f *journalProducer) accepts(fields map[string]string) bool {
	if priority, given := fields["PRIORITY"]; given && f.priorities != nil && !slices.Contains(f.priorities, priority) {
		return false
	}
	unit, given := fields["_SYSTEMD_UNIT"]
	return !given || !f.excluded.Match(unit) && (f.units == nil || f.units.Match(unit))
}

func (f *journalProducer) send(ctx context.Context, events []Event, outcomes []Outcome) error {
	encoded := make([]Event, len(events))
	for i, e := range events {
		fields := map[string]string{"timestamp": strconv.FormatInt(time.Now().UnixMilli(), 10)}
		maps.Copy(fields, e.Headers)
		line, err := json.Marshal(map[string]any{"message": e.Body, "fields": fields, "accepted": f.accepts(fields)})
		if err != nil {
			return err
		}
		encoded[i].Body = string(line)
	}
	return f.tailProducer.send(ctx, encoded, outcomes)
}
