package rows

import (
	"cmp"
	"time"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/typed"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// partitionTimeColumn is what a table that is created with a timeField is partitioned by. The
// field's own column cannot be: it may hold numbers or text, and must be free to widen.
var partitionTimeColumn = recordColumn{
	name: PartitionTimeColumn, types: []iceberg.Type{iceberg.TimestampTzType{}},
	append: func(dst []byte, e *event) []byte { return e.partitionTime.append(dst) },
}

// partitionTimes fills PartitionTimeColumn.
type partitionTimes struct {
	field  *typed.TimeField
	fields typed.Fields
	// creating says that Initial is making a table with the column. No table gets it later.
	creating bool
}

func (p *partitionTimes) init(o Options) {
	// ReadOptions has checked the path. An empty one fails, and then no record has the field.
	p.field, _ = typed.NewTimeField(o.TimeField, cmp.Or(o.TimeZone, time.UTC), &p.fields)
}

// readPartitionTime gives e the time of its timeField, or else its timestamp. whole is its body
// before a change event was unwrapped.
func (m *Maker) readPartitionTime(e *event, whole datum.Value) {
	p := &m.times
	if m.options.TimeField != "" && whole.Data != nil {
		values := typed.Values{e.Value}
		if m.format.Debezium {
			values[1] = whole
		}
		p.fields.Use(values)
		t, err := p.field.Read(&p.fields, e.change, e.slab, e.index)
		if err == nil {
			e.partitionTime = number{t.UnixMicro(), true}
			return
		}
		if !p.creating { // the record's row is made again for the new table
			p.field.Missed(err, m.options.NoTime, m.options.Log)
		}
	}
	e.partitionTime = number{p.field.RecordTime(e.slab, e.index).UnixMicro(), true}
}
