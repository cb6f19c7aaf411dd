package file

import (
	"cmp"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/typed"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// What the body of a record says about its bucket.

// bodyTime is the setting timeField.
type bodyTime struct {
	timeField  string // as an escape names it; "" for none
	timeReader *typed.TimeField
}

func (h *hdfsSettings) readBodyFields(s topologies.Settings, compat bool) {
	if !compat {
		h.fields = typed.NewFields(h.below + h.filePrefix)
		if err := typed.CheckFields(h.below); err != nil {
			s.Fail("hdfs.path", err.Error())
		}
		if err := typed.CheckFields(h.filePrefix); err != nil {
			s.Fail("hdfs.filePrefix", err.Error())
		}
	}
	if path := s.String("timeField"); path != "" {
		h.timeField, h.fields = "body."+path, cmp.Or(h.fields, new(typed.Fields))
		var err error
		if h.timeReader, err = typed.NewTimeField(path, cmp.Or(h.escapes.Location, time.Local), h.fields); err != nil {
			s.Fail("timeField", err.Error())
		}
	}
	if h.fields != nil && !compat {
		h.escapes.Missing = h.fields.Value
	}
}

// undecodable is why a record has no bucket, and never will.
type undecodable struct{ error }

func (u undecodable) Unwrap() error { return u.error }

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
		if need := h.widener.need(err, s, i); need != nil {
			return "", need
		}
	case h.fields != nil:
		err = h.fields.Load(h.env.Internal.Schemas, s, i)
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
	t, err := h.timeReader.Read(h.fields, h.parquet.Change(), s, i)
	if err != nil {
		h.timeReader.Missed(err, &h.env.Counters.TimestampMissing, h.env.Log)
	}
	return t, err == nil
}
