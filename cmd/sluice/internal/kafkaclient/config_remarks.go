package kafkaclient

import (
	"fmt"
	"io"
	"maps"
	"slices"

	tables "github.com/sluicehq/sluice/topologies/configs"
)

// RemarkNoEffect says which of the configs that were set have no effect.
func RemarkNoEffect(w io.Writer, entityType string, set map[string]*string) {
	table := map[string]tables.Table{"topics": tables.Topic, "brokers": tables.Broker, "groups": tables.Group}[entityType]
	for _, name := range slices.Sorted(maps.Keys(set)) {
		if remark := table.Remark(name); remark != "" {
			_, _ = fmt.Fprintln(w, "warning:", remark)
		}
	}
}
