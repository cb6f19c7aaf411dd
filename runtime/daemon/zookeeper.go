package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/discovery"
	"github.com/sluicehq/sluice/runtime/node"
)

// findBrokers gives a broker with KAFKA_ZOOKEEPER_CONNECT its cluster settings, if it has peers.
func (d *Daemon) findBrokers(ctx context.Context, canRestart bool) (err error) {
	c := &d.o.Config
	kafkas := c.ServerProperties
	if kafkas == nil || kafkas.ZooKeeper == "" {
		return nil
	}
	self := kafkas.Discovery.Broker
	self.ID, self.Dir, self.HasData = c.BrokerID(), c.Dir, storedir.Exists(c.Dir)
	self.WasStandalone = node.StandaloneID(c.Dir) != 0
	member, unfit := withNodePort(*c)
	self.OpensPort = self.OpensPort && unfit == nil
	self.Joinable = canRestart && unfit == nil
	if d.zooKeeper, err = discovery.Register(ctx, kafkas.ZooKeeper, self, d.out.warn); err != nil {
		return errors.Join(err, unfit)
	}
	cluster, found := d.zooKeeper.Cluster()
	if !found {
		return nil
	}
	if unfit != nil {
		return fmt.Errorf("form a cluster with the other brokers: %w", unfit)
	}
	*c = placedIn(cluster, member)
	if d.origin("http") == "default" && c.HTTP != "" && self.ID != cluster.Voters[0] && sharesHost(cluster) {
		c.HTTP = "127.0.0.1:0"
	}
	d.out.say("cluster from ZooKeeper: bootstrap voters %v; other nodes reach this one at %s", brokerid.Map(cluster.Voters, brokerid.Of), cluster.Address)
	return nil
}

// withNodePort returns c with a port that is as protected as its inter-broker listener, or why it can have none.
func withNodePort(c config.Node) (config.Node, error) {
	port := c.ServerProperties.Discovery
	c.Cluster.Listen = port.Listen
	if c.Cluster.CertFile == "" {
		c.Cluster.KeystoreOf = port.Keystore
		if c.Cluster.KeyFile == "" {
			c.Cluster.PasswordOf = port.Login.Key()
		}
	}
	if port.NeedsACLs {
		return c, fmt.Errorf("zookeeper.set.acl is on, and sluice's znodes have no ACLs; %s", discovery.SetVoters)
	}
	return c, cmp.Or(checkBinds(c), node.Check(c))
}

// placedIn returns c with the settings of a member. An empty voter waits for every broker that has
// ever registered, since any of them may have the cluster.
func placedIn(cluster discovery.Cluster, c config.Node) config.Node {
	c.Cluster.Advertise = cluster.Address
	for _, address := range cluster.Others {
		c.Cluster.Routes = append(c.Cluster.Routes, "nats://"+address)
	}
	if slices.Contains(cluster.Voters, c.BrokerID()) {
		for _, id := range cluster.Voters {
			c.Cluster.Bootstrap = append(c.Cluster.Bootstrap, brokerid.Name(id))
		}
		c.Cluster.Expect = cmp.Or(c.Cluster.Expect, int64(1+len(cluster.Others)))
	}
	return c
}

// sharesHost reports whether another broker would want the same admin port.
func sharesHost(cluster discovery.Cluster) bool {
	own, _, _ := net.SplitHostPort(cluster.Address)
	return slices.ContainsFunc(cluster.Others, func(address string) bool {
		host, _, _ := net.SplitHostPort(address)
		return address != cluster.Address && (host == own || net.ParseIP(host).IsLoopback())
	})
}

// origin is the place that a setting comes from, or "" if the options do not say.
func (d *Daemon) origin(setting string) string {
	for _, o := range d.o.Origins {
		if o.Name == setting {
			return o.From
		}
	}
	return ""
}
