package format

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/debezium"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/actors/sink/internal/typed"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/persistence/record"
)

// tables makes rows of bodies that decide on their columns.
type tables struct {
	*table.Set
	env      api.Env
	connect  *debezium.Connect // nil for other inputs
	plain    *plainJSON        // likewise
	unwrap   bool
	hasTopic bool // the names of files have %{topic}
	mixes    bool // the names of files have a header that does not set tables apart
	opener   typed.Opener
	room     [typed.RoomBytes]byte

	// The event being loaded, and getVersions for it without an allocation.
	slab     *record.Slab
	index    int
	versions func() ([]*datum.Type, error)
}

// typedBody is the body of an event as it was written.
type typedBody struct {
	table.Record
	event   datum.Value // the whole body, if it is unwrapped
	change  debezium.Event
	schema  schema.Schema // nil without a registry
	payload []byte
}

// unwrap replaces a change event by its row.
func (b *typedBody) unwrap() (err error) {
	b.event = b.Value
	b.change, err = debezium.Open(b.event)
	if errors.Is(err, debezium.ErrWrapped) {
		return fmt.Errorf("%w: set serializer.input = connect", err)
	}
	if err == nil {
		b.Value, err = b.change.Row()
	}
	return err
}

func (t *tables) read(s *record.Slab, i int) (b typedBody, err error) {
	if t.connect != nil {
		b.Value, err = t.connect.Read(s.Body(i))
	} else if b.schema, b.payload, err = t.opener.Open(context.Background(), t.env.Internal.Schemas, s, i); err == nil {
		b.Value, err = typed.Read(b.schema, t.room[:], b.payload)
	}
	if err == nil && t.unwrap {
		err = b.unwrap()
	}
	if errors.Is(err, debezium.ErrNotConnect) {
		err = fmt.Errorf("%w, or remove serializer.input", err)
	}
	b.Topic, _ = s.Header(i, "topic") // as %{topic} has it
	return b, err
}

func (t *tables) loadPlain(r *parquetRow, dst []byte, s *record.Slab, i int) error {
	b, err := t.plain.read(t.room[:0], s, i)
	if err != nil {
		return err
	}
	r.Row, err = t.PlainRow(dst, b.Record, t.plain.records)
	if err == nil && r.Columns.Avro == "" {
		r.Data = r.Data[:0] // nor is there a column "value"
	}
	r.written, r.event, r.change = b.Value, b.event, b.change
	r.unknown = r.Unmapped.Len()
	return err
}

func (t *tables) load(r *parquetRow, dst []byte, s *record.Slab, i int) error {
	if t.plain != nil {
		return t.loadPlain(r, dst, s, i)
	}
	b, err := t.read(s, i)
	if err != nil {
		return err
	}
	t.slab, t.index, b.Versions = s, i, t.versions
	r.Row, err = t.Row(dst, b.Record)
	if r.Mismatched && b.schema != nil { // only a valid value is worth a wider column
		err = cmp.Or(schema.Validate(context.Background(), b.schema, b.payload), err)
	}
	r.written, r.event, r.change = b.Value, b.event, b.change
	if r.unknown = r.Unmapped.Len() + r.Ignored; err == nil && r.Unmapped.Len() > 0 && !r.Columns.Unmapped {
		r.Columns, err = t.KeepUnmapped(r.Columns)
	}
	return err
}

func (t *tables) getVersions() ([]*datum.Type, error) {
	return typed.Versions(context.Background(), t.env.Internal.Schemas, t.slab, t.index)
}
