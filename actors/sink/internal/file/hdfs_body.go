package file

import (
	"cmp"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/typed"
	"github.com/sluicehq/sluice/internal/eventtime"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// What the body of a record says about its bucket.

// bodyTime is the setting timeField.
type bodyTime struct {
	timeField  string // as an escape names it; "" for none
	timeFormat eventtime.Format
	warnedOfIt bool
}

func (h *hdfsSettings) readBodyFields(s topologies.Settings, compat bool) {
	var escapes string
	if path := s.String("timeField"); path != "" {
		h.timeField = "body." + path
		if escapes = "%{" + h.timeField + "}"; typed.NewFields(escapes) == nil || strings.Contains(path, "}") {
			s.Fail("timeField", "want the path of a field in the body, such as placed or order.placed")
		}
		h.timeFormat, _ = eventtime.New("auto", cmp.Or(h.escapes.Location, time.Local), nil) // only a pattern can fail
	}
	if !compat {
		escapes += h.below + h.filePrefix
	}
	if h.fields = typed.NewFields(escapes); h.fields != nil && !compat {
		h.escapes.Missing = h.fields.Value
	}
}

// undecodable is why a record has no bucket, and never will.
type undecodable struct{ error }

// loadBody reads record i if its bucket depends on its body, and returns the name of its table, if it has one.
func (h *hdfs) loadBody(s *record.Slab, i int) (_ string, err error) {
	switch {
	case s == nil:
	case h.parquet.Evolves():
		if err = h.parquet.Load(s, i); err == nil {
			table, values := h.parquet.Loaded()
			h.fields.Use(values)
			return table, nil
		}
	case h.fields != nil:
		err = h.fields.Load(h.env.Schemas, s, i)
	}
	if err != nil && !schema.Retryable(err) {
		err = undecodable{err}
	}
	return "", err
}

// timeOfBody returns the time in the body of record i, which is loaded.
func (h *hdfs) timeOfBody(s *record.Slab, i int) (time.Time, bool) {
	if h.timeField == "" || s == nil || typed.IsTombstone(s, i) {
		return time.Time{}, false
	}
	t, ok := h.timeFormat.Parse(string(h.fields.Time(h.timeField)))
	if !ok {
		if h.env.Counters.TimestampMissing.Add(1); !h.warnedOfIt {
			h.env.Log.Warn("events have no time in their timeField; using their timestamps for the path's escapes", "field", h.timeField)
		}
		h.warnedOfIt = true
	}
	return t, ok
}
