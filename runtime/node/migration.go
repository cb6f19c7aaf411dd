package node

import (
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/transport"
)

// checkPrevious holds the former cluster port to the rule that it had as --cluster.
func checkPrevious(c config.Node) error {
	if p := c.Cluster.Previous; p.Listen != "" && p.KeyFile == "" {
		return admin.CheckBind("--cluster-previous", p.Listen, c.InsecurePublic)
	}
	_, err := previousCluster(c.Cluster)
	return err
}

// previousCluster is nil except during the rolling restart that secures a cluster.
func previousCluster(c config.Cluster) (p *transport.Previous, err error) {
	if c.Previous.Listen == "" {
		return nil, nil
	}
	p = &transport.Previous{Listen: c.Previous.Listen, Advertise: c.PreviousAdvertise(), Routes: c.Previous.Routes}
	if c.Previous.KeyFile != "" {
		p.Key, err = clusterKey(c.Previous.KeyFile)
	}
	return p, err
}
