package controller

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/internal/kafka/logdirs"
)

// Only a node knows its directories and its static configs, so it reports that all are cordoned.
const cordonKind ObjectKind = "cordoned-node" // by node id

// Cordoned reports whether all directories of node are. It keeps its replicas, and gets no others.
func (i *Image) Cordoned(node int32) bool {
	return i.cordonReported(node) || i.cordonedByWildcard(node)
}

func (i *Image) cordonReported(node int32) bool {
	_, reported := i.Object(cordonKind, strconv.Itoa(int(node)))
	return reported
}

func (i *Image) cordonedByWildcard(node int32) bool {
	value, _ := i.BrokerConfig(node, logdirs.CordonConfig)
	return value == logdirs.All
}

// ReportCordon records whether all directories of this node are cordoned, unless the metadata says so.
func (r Ref) ReportCordon(ctx context.Context, cordoned bool) error {
	image := r.Image()
	needed := cordoned && !image.cordonedByWildcard(r.node)
	if needed == image.cordonReported(r.node) {
		return nil
	}
	report := ObjectChange{Kind: cordonKind, Name: strconv.Itoa(int(r.node))}
	if needed {
		report.Value = json.RawMessage("true")
	}
	return r.AlterObjects(ctx, report)
}

// checkCordons refuses replicas on a cordoned node, except the current ones.
func checkCordons(i *Image, replicas, current []int32) error {
	for _, node := range replicas {
		if i.Cordoned(node) && !slices.Contains(current, node) {
			return refuse(kerr.InvalidReplicaAssignment, "the assignment includes broker %d, but all its log directories are cordoned", brokerid.Of(node))
		}
	}
	return nil
}

// checkUncordoned refuses a factor above the available nodes, if cordons have lowered their number.
func checkUncordoned(i *Image, factor, available int) error {
	for _, b := range i.Brokers {
		if factor > available && b.State != Gone && i.Cordoned(b.Node) {
			return refuse(kerr.InvalidReplicationFactor,
				"a replication factor of %d needs as many brokers, and %d can take replicas: broker %d has all its log directories cordoned (%s)",
				factor, available, brokerid.Of(b.Node), logdirs.CordonConfig)
		}
	}
	return nil
}
