package config

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/topologies/configs"
)

// Cluster is how a node meets the other nodes. The zero value is a node alone.
type Cluster struct {
	Listen    string // HOST:PORT of the embedded NATS server's routes; "" opens no port
	Advertise string // HOST:PORT that other nodes are told; "" is Listen
	// Lines set to "off" has NATS routes carry records, in place of direct connections.
	Lines  string
	Routes []string // nats://HOST:PORT of other nodes
	URL    string   // of an external NATS server; "" runs one inside the node
	// Bootstrap are the names of the nodes that begin a new cluster; empty joins
	// the one that Routes or URL lead to.
	Bootstrap []string
	// Expect is how many nodes must be connected before a new cluster is created; 0: a majority of
	// Bootstrap. 1 says that the node has no peers.
	Expect int64
	// KeyFile holds the secret that all nodes of a cluster share; with URL the
	// seed of the nkey that this node is known by there.
	KeyFile     string
	Credentials string // with URL: a user's file, as nsc writes it
	// CertFile, CertKeyFile and CAFile are for TLS between nodes, both sides with
	// a certificate; all of them or none.
	CertFile, CertKeyFile, CAFile string
	// CRLFile has revocation lists for the certificates of other nodes; it may be empty.
	CRLFile string
	// LostAfter is how long a node may be away before its replicas are made anew on
	// others. That of the node which leads the metadata counts.
	LostAfter time.Duration
	Previous  Previous

	// The following come from a server.properties.

	// ControllerOnly keeps partitions and agents off the node.
	ControllerOnly bool
	// KeystoreOf names a listener whose ssl.* configs take the place of CertFile, CertKeyFile and CAFile.
	KeystoreOf string
	// PasswordOf names a config with a JAAS entry whose password takes the place of KeyFile.
	PasswordOf string
}

// On says that the node is one of several.
func (c Cluster) On() bool {
	return c.Listen != "" || c.URL != "" || len(c.Routes) > 0 || len(c.Bootstrap) > 0
}

// Authenticated says that only nodes which prove who they are get in.
func (c Cluster) Authenticated() bool {
	return c.KeyFile != "" || c.CertFile != "" || c.KeystoreOf != "" || c.PasswordOf != ""
}

// Founders are the numbers of the nodes in Bootstrap, in their order.
func (c Cluster) Founders() []int32 {
	var numbers []int32
	for _, name := range c.Bootstrap {
		n, _ := NumberOf(name)
		numbers = append(numbers, n)
	}
	return numbers
}

// NumberOf is the node number for the broker id at the end of a node's name. Id 0 has number 1000000.
func NumberOf(name string) (n int32, ok bool) {
	digits := name[len(strings.TrimRight(name, "0123456789")):]
	i, err := strconv.ParseInt(digits, 10, 32)
	if err != nil {
		return 0, false
	}
	return brokerid.Node(int32(i)), true
}

// routes reads nats://HOST:PORT,… ; the scheme may be left out.
func routes(n *Node, v string) error {
	n.Cluster.Routes = nil
	for _, r := range configs.Members(v) {
		if !strings.Contains(r, "://") {
			r = "nats://" + r
		}
		u, err := url.Parse(r)
		if err != nil || u.Hostname() == "" || u.Port() == "" {
			return fmt.Errorf("%q is not nats://HOST:PORT", r)
		}
		n.Cluster.Routes = append(n.Cluster.Routes, r)
	}
	return nil
}

// bootstrap reads the names of nodes, each with its number at the end.
func bootstrap(n *Node, v string) error {
	n.Cluster.Bootstrap = nil
	numbers := map[int32]string{}
	for _, name := range configs.Members(v) {
		number, ok := NumberOf(name)
		if !ok {
			return fmt.Errorf("%q must end in a broker id, as n1 does", name)
		}
		if other, twice := numbers[number]; twice {
			return fmt.Errorf("%s and %s are both node %d", other, name, brokerid.Of(number))
		}
		numbers[number] = name
		n.Cluster.Bootstrap = append(n.Cluster.Bootstrap, name)
	}
	return nil
}

// clusterDirect takes on and off. "any" and a port number also mean on.
func clusterDirect(n *Node, v string) error {
	switch v {
	case "on", "true":
		v = ""
	case "false": // Helm reads an unquoted off as a boolean
		v = "off"
	}
	if _, err := strconv.ParseUint(v, 10, 16); err != nil && v != "" && v != "off" && v != "any" {
		return fmt.Errorf("%q is neither on nor off", v)
	}
	n.Cluster.Lines = v
	return nil
}

func lostAfter(n *Node, v string) error {
	d, err := time.ParseDuration(v)
	if err != nil || d <= 0 {
		return fmt.Errorf("%q is not a duration above 0, such as 10m", v)
	}
	n.Cluster.LostAfter = d
	return nil
}

// check says which settings do not go together.
func (n Node) check() error {
	if _, err := n.Kafka.Listeners(); err != nil {
		return err
	}
	c := n.Cluster
	if err := c.checkPrevious(); err != nil {
		return err
	}
	if !c.On() {
		return nil
	}
	tls := 0
	for _, f := range []string{c.CertFile, c.CertKeyFile, c.CAFile} {
		if f != "" {
			tls++
		}
	}
	number, numbered := NumberOf(n.Name)
	switch {
	case c.Listen == "" && c.URL == "":
		return errors.New("routes and bootstrap need either cluster (this node's address for its peers) or nats-url (an external NATS server)")
	case c.URL != "" && (c.Listen != "" || len(c.Routes) > 0):
		return errors.New("nats-url: use an external NATS server or the embedded one (cluster, routes), not both")
	case c.Credentials != "" && c.URL == "":
		return errors.New("nats-credentials are for an external NATS server: nats-url")
	case tls != 0 && tls != 3:
		return errors.New("cluster-cert, cluster-cert-key and cluster-ca go together: nodes use mutual TLS")
	case len(c.Bootstrap) == 0 && len(c.Routes) == 0 && c.URL == "":
		return errors.New("a cluster node needs bootstrap (the initial nodes of a new cluster) or routes (to join an existing one)")
	case !numbered && n.Kafka.Node == 0:
		return fmt.Errorf("node %q: a cluster node needs a broker id: end its name with one, as n1 does, or set broker-id", n.Name)
	case numbered && n.Kafka.Node > 0 && n.Kafka.Node != number && slices.Contains(c.Bootstrap, n.Name):
		return fmt.Errorf("node %s is node %d of the cluster by its name in bootstrap, and %d by broker-id", n.Name, brokerid.Of(number), brokerid.Of(n.Kafka.Node))
	case len(c.Bootstrap) == 1 && len(c.Routes) > 0 && c.Founders()[0] != n.BrokerID():
		return fmt.Errorf("bootstrap names only %s: list all initial nodes, or none to join an existing cluster", c.Bootstrap[0])
	}
	return nil
}
