package main

import (
	"fmt"
	"io"
	"maps"
	"slices"

	tables "github.com/sluicehq/sluice/topologies/configs"
)

// remarkNoEffect says which of the configs that were set have no effect.
func remarkNoEffect(w io.Writer, entityType string, set map[string]*string) {
	table := map[string]tables.Table{"topics": tables.Topic, "brokers": tables.Broker, "groups": tables.Group}[entityType]
	for _, name := range slices.Sorted(maps.Keys(set)) {
		if remark := table.Remark(name); remark != "" {
			_, _ = fmt.Fprintln(w, "remark:", remark)
		}
	}
}
