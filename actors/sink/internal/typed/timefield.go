package typed

import (
	"log/slog"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/actors/sink/internal/debezium"
	"github.com/sluicehq/sluice/internal/encoding/eventtime"
	"github.com/sluicehq/sluice/persistence/record"
)

// TimeField reads the field that a sink's timeField names. It is not safe for concurrent use.
type TimeField struct {
	path    string
	zone    *time.Location
	context eventtime.Context
	warned  bool

	// The record that is being read.
	slab  *record.Slab
	index int
}

// NewTimeField makes fields want the field at path. zone is for times without an offset.
func NewTimeField(path string, zone *time.Location, fields *Fields) (*TimeField, error) {
	f := &TimeField{path: path, zone: zone}
	// Unlike the present, the record's own time gives the same result when it is delivered again.
	f.context.Now = func() time.Time { return f.RecordTime(f.slab, f.index) }
	return f, fields.Want(timeName, path)
}

// timeName is no name of an escape.
const timeName = "time field"

// Read returns the time in the body of record i, which fields has loaded. change is the event that
// the body is the row of, or zero.
func (f *TimeField) Read(fields *Fields, change debezium.Event, s *record.Slab, i int) (time.Time, error) {
	f.slab, f.index = s, i
	t, err := f.read(fields.Time(timeName))
	// Debezium fills a deleted row's columns with null or zero, unless the database logs them.
	if change.Removes() && (err != nil || t.Sub(time.Unix(0, 0)).Abs() < 24*time.Hour) {
		return f.read(Text(fields.printed[:0], change.Source.Value, "ts_ms"))
	}
	return t, err
}

func (f *TimeField) read(text []byte) (time.Time, error) {
	return eventtime.Auto(f.zone).Read(unsafe.String(unsafe.SliceData(text), len(text)), &f.context)
}

// RecordTime is the timestamp of record i, or else the time at which it was read.
func (f *TimeField) RecordTime(s *record.Slab, i int) time.Time {
	text, _ := recordfield.Get(s, i, "timestamp")
	if ms, ok := eventtime.Header(text, f.zone); ok {
		return time.UnixMilli(ms)
	}
	if s.Time() != 0 {
		return time.UnixMilli(s.Time())
	}
	return time.Now()
}

// Missed counts a record for which Read has failed, and warns of the first. count may be nil.
func (f *TimeField) Missed(err error, count *atomic.Int64, log *slog.Logger) {
	if count != nil {
		count.Add(1)
	}
	if !f.warned {
		f.warned = true
		log.Warn("events have no time in their timeField; using their timestamps", "field", f.path, "err", err)
	}
}
