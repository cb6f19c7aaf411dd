package config

import (
	"errors"
	"net"
)

// Previous is how the nodes reached each other before the rolling restart that secures
// their traffic. The zero value means that there is none.
type Previous struct {
	Listen  string
	Routes  []string
	KeyFile string
}

func previousRoutes(n *Node, v string) error {
	var read Node
	err := routes(&read, v)
	n.Cluster.Previous.Routes = read.Cluster.Routes
	return err
}

// PreviousAdvertise is the host of Advertise with the port of Previous.Listen, or "".
func (c Cluster) PreviousAdvertise() string {
	host, _, err := net.SplitHostPort(c.Advertise)
	_, port, _ := net.SplitHostPort(c.Previous.Listen)
	if err != nil || port == "" || port == "0" {
		return ""
	}
	return net.JoinHostPort(host, port)
}

func (c Cluster) checkPrevious() error {
	switch p := c.Previous; {
	case p.Listen == "" && (len(p.Routes) > 0 || p.KeyFile != ""):
		return errors.New("cluster-previous-routes and cluster-previous-key need cluster-previous, the node's former --cluster")
	case p.Listen == "":
		return nil
	case c.Listen == "" || !c.Authenticated():
		return errors.New("cluster-previous is for moving to a secured port: it needs cluster, with cluster-key or cluster-cert")
	case len(p.Routes) == 0:
		return errors.New("cluster-previous needs cluster-previous-routes, the node's former --routes")
	}
	return nil
}
