package format

import (
	"cmp"
	"context"
	"fmt"

	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/persistence/record"
)

// Releases up to da169a4f wrote neither nested paths nor strict files, and readers depend on what a lake has.
// So a lake's layout is decided once, and stored: for a sink with tables by begin, and for any other with
// its identity, as Env.Internal.FlatPaths. serializer.lake overrides both.

// begin finds out whether an earlier release has written to the lake and, if a topic channel
// can tell, with which schemas. The tables store the answer.
func (t *tables) begin(ctx context.Context, withSchemas bool) error {
	if t.plain != nil { // no earlier release has such tables
		t.Begin(false, table.Recent{})
		return nil
	}
	if t.env.Internal.Checkpoints == nil {
		t.Begin(t.env.Internal.FlatPaths, table.Recent{})
		return nil
	}
	var recent table.Recent
	var outage error
	inherited, err := t.env.Internal.Checkpoints.Recent(ctx, func(s *record.Slab, i int) {
		if !withSchemas || outage != nil {
			return
		}
		if b, err := t.read(s, i); err == nil {
			header, _ := s.Header(i, schema.ValueHeader)
			id, _, _ := schema.Split(s.Body(i), header)
			recent.Add(b.Record, id.Number)
		} else if schema.Retryable(err) {
			outage = err
		}
	})
	if err = cmp.Or(err, outage); err != nil {
		return fmt.Errorf("find the columns of the lake's last files: %w", err)
	}
	t.Begin(inherited, recent)
	return nil
}

// tellOfLayout says once that the sink has decided against strict files.
func (p *Parquet) tellOfLayout() {
	if !p.toldOfLayout && p.lake == "auto" && !p.isStrict() {
		p.log.Info("keeping the Parquet layout of an earlier release, which Iceberg's add_files reads as nulls; for a new lake, set serializer.lake = strict")
	}
	p.toldOfLayout = true
}
