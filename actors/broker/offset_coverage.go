package broker

import (
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/persistence/record"
)

// offsetCoverage decides which offsets the single-replica partitions of a node may give out: only those
// that no earlier data directory has used, and that a later one will skip.
type offsetCoverage struct {
	lone     bool          // the cluster has no other node, so its metadata goes with the directory
	informed bool          // see registrar.informed
	reached  record.Offset // as recorded
}

// offsetRefusal is retriable. Callers take it for a lack of replicas.
type offsetRefusal string

const (
	errUninformed offsetRefusal = "no controller has confirmed that the node runs on its latest data directory"
	errUnrecorded offsetRefusal = "the node cannot report its highest offset to a controller"
)

func (e offsetRefusal) Error() string { return string(e) }
func (offsetRefusal) Unwrap() error   { return partition.ErrTooFew }

// limit is up to where a partition whose log is to end at end may go before it asks again.
func (c offsetCoverage) limit(end record.Offset) (record.Offset, error) {
	switch {
	case !c.lone && !c.informed:
		return 0, errUninformed
	case c.lone, c.reached+recordStep > recordedMax:
		return end + recordStep, nil // the first can change
	case end > c.reached+lineage.WideGapMin:
		return 0, errUnrecorded
	}
	return c.reached + lineage.WideGapMin, nil
}

// warnings takes the highest offset that a partition was denied; 0: none.
func (c offsetCoverage) warnings(refused record.Offset) []string {
	if _, err := c.limit(refused); refused > 0 && err != nil {
		return []string{"single-replica partitions refuse records, because " + err.Error() +
			". Bring back a majority of the controllers; see docs/operate/node-failures.md#partitions-with-one-replica"}
	}
	return nil
}
