package iceberg

import (
	"context"
	"fmt"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/persistence/record"
)

// inherit sets the keys of a topic for which none are stored. If the table has rows, an earlier release
// has written them without storing their keys, and a key may have changed since.
func (p *primaryKeys) inherit(ctx context.Context, in *intake, topic string, k *topicKeys) error {
	if in.table.Head() == nil || p.recent == nil {
		return nil
	}
	if err := p.readEarlier(ctx); err != nil {
		return fmt.Errorf("find the primary key of its rows: %w", err)
	}
	if earlier := p.earlier[topic]; earlier != nil {
		k.Keys = *earlier
	}
	return nil
}

func (p *primaryKeys) readEarlier(ctx context.Context) error {
	if p.earlier != nil {
		return nil
	}
	earlier, probe := map[string]*rows.Keys{}, rows.NewProbe(p.options)
	_, err := p.recent(ctx, func(s *record.Slab, i int) {
		topic := string(recordfield.Topic(s, i))
		if earlier[topic] == nil {
			earlier[topic] = new(rows.Keys)
		}
		probe.Learn(earlier[topic], s, i)
	})
	if err == nil {
		p.earlier = earlier
	}
	return err
}
