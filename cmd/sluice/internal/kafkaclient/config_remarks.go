package kafkaclient

import (
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"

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

// RemarkReplicas says what users of Kafka do not expect of two replicas: most of
// them is both.
func RemarkReplicas(cmd *cobra.Command, topic string, replicas int) {
	if replicas == 2 {
		_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s is available only while both replicas are up; use 3 replicas to tolerate a failure\n", topic)
	}
}
