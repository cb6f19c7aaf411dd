package node

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"fmt"
	"maps"

	"github.com/sluicehq/sluice/internal/java/jaas"
	"github.com/sluicehq/sluice/internal/security/trust"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/certs"
	"github.com/sluicehq/sluice/runtime/transport"
)

// A server.properties secures the traffic between nodes with what its listeners have.

// keyIterations slow down guessing the password from a key seen on the wire. All nodes
// must agree on it.
const keyIterations = 200_000

const orClusterKey = "pass --cluster-key with the same secret file to every node"

// checkBetweenNodes finds the mistakes that peerTLS and peerKey would.
func checkBetweenNodes(c config.Node) (err error) {
	if c.Cluster.PasswordOf != "" {
		_, err = peerPassword(c)
	}
	if err == nil && c.Cluster.KeystoreOf != "" {
		_, _, err = peerTLS(c)
	}
	return err
}

// peerTLS is TLS with the stores of the listener Cluster.KeystoreOf. A node has every
// right, and the CA may sign clients' certificates too: with ACLs and without a shared key,
// only super users get in.
func peerTLS(c config.Node) (*certs.Peers, *tls.Config, error) {
	peers, err := certs.NewPeers(peerProps(c))
	if err != nil {
		return nil, nil, fmt.Errorf("listener %s: %w", c.Cluster.KeystoreOf, err)
	}
	rules, err := acl.ParseConfig(c.Kafka.Configs)
	shared := c.Cluster.KeyFile != "" || c.Cluster.PasswordOf != ""
	switch {
	case err != nil:
		return nil, nil, err
	case !shared && !peers.RequiresCertificate():
		return nil, nil, fmt.Errorf("listener %s has no truststore, so nodes cannot authenticate each other; set ssl.truststore.location, or %s", c.Cluster.KeystoreOf, orClusterKey)
	case shared || !rules.Enabled:
		return peers, peers.Between(peerAddresses(c.Cluster), nil), nil
	}
	admit := func(p security.Principal) error {
		if !rules.SuperUsers[p] {
			return fmt.Errorf("the node certificate of %q is not in super.users; list the principal of every node there, or %s", p, orClusterKey)
		}
		return nil
	}
	self, err := peers.Self()
	if err == nil {
		err = admit(self)
	}
	return peers, peers.Between(peerAddresses(c.Cluster), admit), err
}

// peerProps are the configs of the listener Cluster.KeystoreOf. --cluster-crl comes before its own lists.
func peerProps(c config.Node) security.Props {
	p := security.Props{Configs: maps.Clone(c.Kafka.Configs), Listener: c.Cluster.KeystoreOf}
	if c.Cluster.CRLFile != "" {
		p.Configs[p.Prefixed(trust.CRLSetting)] = c.Cluster.CRLFile
	}
	return p
}

func peerAddresses(c config.Cluster) certs.Addresses {
	return certs.Addresses{Routes: c.Routes, Advertise: c.Advertise}
}

func peerPassword(c config.Node) (string, error) {
	key := c.Cluster.PasswordOf
	var entry jaas.Entry
	if text := c.Kafka.Configs[key]; text != "" {
		var err error
		if entry, err = jaas.Parse(text); err != nil {
			return "", fmt.Errorf("%s: %w", key, err)
		}
	}
	if entry.Options["password"] == "" {
		return "", fmt.Errorf("nodes log in to each other with the password option of %s, and there is none; add it there or to the JAAS file's KafkaServer section, or %s", key, orClusterKey)
	}
	return entry.Options["password"], nil
}

// peerKey derives the cluster key from the password in Cluster.PasswordOf.
func peerKey(c config.Node) (string, error) {
	password, err := peerPassword(c)
	if err != nil {
		return "", err
	}
	key, err := pbkdf2.Key(sha256.New, password, []byte("sluice cluster key"), keyIterations, sha256.Size)
	return hex.EncodeToString(key), err
}

// checkPrevious holds the former cluster port to the rule that it had as --cluster.
func checkPrevious(c config.Node) error {
	if p := c.Cluster.Previous; p.Listen != "" && p.KeyFile == "" {
		return config.CheckBind("--cluster-previous", p.Listen, c.InsecurePublic)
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
