package controller

import (
	"encoding/json"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/internal/release"
)

// The cluster version is a release that every node has reached, so what that release writes is safe
// to write. It never falls, and a node below it is not registered. It belongs to this cluster's
// nodes, so no standby or restore from the tier copies it.
const (
	versionKind ObjectKind = inventory.Cluster
	versionName            = "version"
)

// Version is the cluster version.
func (i *Image) Version() release.Number {
	o, _ := i.Object(versionKind, versionName)
	n, _ := strconv.Atoi(string(o.Value)) // 0 without the object
	return release.Number(n).OrPrevious()
}

// raiseVersion stages a higher cluster version, at most that of this controller.
func (m *machine) raiseVersion(to release.Number) {
	if to = min(to, release.Current); to > m.now().Version() {
		m.putObject(Object{Kind: versionKind, Name: versionName, Value: json.RawMessage(strconv.Itoa(int(to))), Version: 1})
	}
}

// lowestRelease is the release that all nodes have said in this term. A node that is down counts
// too, since it would come back unable to read the metadata.
func (l *liveness) lowestRelease(image *Image, self int32) release.Number {
	lowest := release.Current
	for _, b := range image.Brokers {
		if b.Node != self && b.State != Gone {
			lowest = min(lowest, l.node(b.Node).release)
		}
	}
	return lowest
}

// checkRelease returns a *Refusal if a node of release n is below the cluster version.
func checkRelease(i *Image, node int32, n release.Number) error {
	if n = n.OrPrevious(); n < i.Version() {
		return refuse(kerr.UnsupportedVersion, "node %d runs release %d, but the cluster version is %d and cannot be lowered: start the node with release %[3]d or later",
			brokerid.Of(node), n, i.Version())
	}
	return nil
}
