package iceberg

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/upsert"
	"github.com/sluicehq/sluice/persistence/record"
)

// sourcePlaces is at how many places of each partition the records are searched for another source table.
const sourcePlaces = 100

// topicSources is an upsert.Sources that goes by the names and a sample of a table's topics.
type topicSources struct {
	set    *settings
	topics checkpoint.Topics
}

// Count implements upsert.Sources.
func (s topicSources) Count(ctx context.Context, t *catalog.Table, source string) (upsert.SourceCount, error) {
	topics := slices.DeleteFunc(slices.Clone(s.topics.Topics()), func(topic string) bool {
		name, _ := s.set.tableNames(topic)
		if owner := t.Properties[ownerProperty]; owner != "" {
			return topic != owner
		}
		return name != t.Name
	})
	if len(topics) != 1 || isPartOf(source, topics[0]) {
		return upsert.SeveralSources, nil
	}
	probe, several := rows.NewProbe(s.set.rows), false
	err := s.topics.Sample(ctx, topics[0], sourcePlaces, func(slab *record.Slab, i int) {
		several = several || probe.IsOfOtherTable(source, slab, i)
	})
	switch {
	case err != nil:
		return 0, fmt.Errorf("find out which rows the TRUNCATE of %s removes: %w", source, err)
	case several:
		return upsert.SeveralSources, nil
	case slices.Contains(upsert.DefaultTopics(source), topics[0]):
		return upsert.OneSource, nil
	}
	return upsert.ProbablyOneSource, nil
}

// isPartOf reports whether a source table is named like a partition of a topic's table, as orders_2025 is for orders.
func isPartOf(source, topic string) bool {
	lastName := func(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }
	suffix, ok := strings.CutPrefix(lastName(source), lastName(topic))
	return ok && strings.IndexAny(suffix, "_-0123456789") == 0
}
