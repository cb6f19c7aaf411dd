package node

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
)

// owner is the node that a data directory belongs to. The raft logs in a directory hold
// one node's votes and acknowledgements, so running them as another node loses data.
type owner struct {
	Name string `json:"name"` // "" if unknown
	ID   int32  `json:"id"`   // broker id; 0 if unknown
	// Peers are the other members of the node's cluster.
	Peers []string `json:"peers,omitempty"`
	// Standalone means that the node last ran without cluster settings.
	Standalone bool `json:"standalone,omitempty"`
	// File identifies the owner file itself, so that a copy of it shows; see fileID.
	File string `json:"file,omitempty"`
	// solo means that no other node ever joined. It is not stored: a join would outdate it.
	solo bool
}

// wrongDirectory is a start with settings that do not fit the data directory.
type wrongDirectory struct{ dir, why string }

func (e *wrongDirectory) Error() string { return "data directory " + e.dir + " " + e.why }

// Is makes it a configuration error, which a restart does not fix.
func (e *wrongDirectory) Is(target error) bool { return target == admin.ErrBadConfig }

// check returns why a node with the settings c must not run on the directory, or nil.
func (o owner) check(c config.Node) error {
	refuse := func(format string, args ...any) error { return &wrongDirectory{c.Dir, fmt.Sprintf(format, args...)} }
	const otherwise = "or point --data at this node's own directory (an empty one for a new node)"
	renamed := o.Name != "" && !o.isCalled(c.Name)
	renumbered := o.ID != 0 && o.ID != c.BrokerID()
	bootstrap := c.Cluster.Founders()
	switch {
	case !runsBroker(c) && len(o.Peers) == 0:
		return nil // agents keep their state by their own names
	case renamed && !renumbered && o.Standalone && !c.Cluster.On():
		return refuse("belongs to node %s, not %s: start it with %s, %s; to rename the node, delete the file %s",
			o.Name, c.Name, o.flags(), otherwise, filepath.Join(c.Dir, ownerFile))
	case renamed:
		return refuse("belongs to node %s, not %s: start it with %s, %s", o.Name, c.Name, o.flags(), otherwise)
	case renumbered:
		return refuse("belongs to broker id %d, and node %s has broker id %d: start it with %s, %s", brokerid.Of(o.ID), c.Name, brokerid.Of(c.BrokerID()), o.flags(), otherwise)
	case len(o.Peers) > 0 && !c.Cluster.On():
		return refuse("belongs to a cluster with %s and cannot run standalone: start it with its --cluster and --routes (or --nats-url), "+
			"or point --data at another directory; if the other nodes are permanently lost, see sluice cluster recover", strings.Join(o.Peers, ", "))
	case slices.Equal(bootstrap, []int32{c.BrokerID()}):
	case o.Standalone && c.Cluster.On(), o.solo && len(bootstrap) > 0:
		return refuse("holds a single-node cluster, which cannot merge with another: to grow it, start this node with --bootstrap %s "+
			"and new nodes without --bootstrap; to join or create another cluster, point --data at an empty directory", c.Name)
	}
	return nil
}

// flags are the command-line flags that start a node as the owner.
func (o owner) flags() string {
	if o.Name == "" {
		return fmt.Sprintf("its former --node or with --broker-id %d", o.ID)
	}
	if (config.Node{Name: o.Name}).BrokerID() != o.ID {
		return fmt.Sprintf("--node %s --broker-id %d", o.Name, o.ID)
	}
	return "--node " + o.Name
}

// in returns o with the membership that image gives it.
func (o owner) in(image *controller.Image) owner {
	o.Peers = nil
	for _, b := range image.Brokers {
		if b.Node != o.ID && b.State != controller.Gone {
			o.Peers = append(o.Peers, nameOf(b))
		}
	}
	for _, id := range image.Founders {
		if _, registered := image.Broker(id); !registered && id != o.ID {
			o.Peers = append(o.Peers, "node "+brokerid.Text(id))
		}
	}
	o.solo = len(image.Brokers) == 1 && len(o.Peers) == 0
	return o
}

// ownerIn finds the owner of a store in its own metadata, for a directory without an
// owner file. The result is zero if the metadata does not tell.
func ownerIn(image *controller.Image, storeID string, clustered bool, c config.Node) owner {
	if !clustered && len(image.Brokers) == 1 && image.Brokers[0].Store == "" {
		return owner{ID: image.Brokers[0].Node, Standalone: true} // a standalone node registers neither name nor store
	}
	return registeredOwner(image, storeID, c.BrokerID())
}

// openOwned opens the store in c.Dir unless the directory belongs to another node. A
// refusal by the owner file leaves the directory untouched; without that file the store
// is opened, read and closed again.
func openOwned(c *config.Node, o persistence.Options) (*persistence.Store, error) {
	var is owner
	fresh := !storedir.Exists(c.Dir)
	if !fresh {
		var err error
		if is, err = readOwner(c.Dir); err != nil {
			o.Log.Warn("ignoring the owner file; the cluster metadata is checked instead", "err", err)
		}
		is.keepID(c)
		if err := is.check(*c); err != nil {
			return nil, err
		}
	}
	store, err := persistence.Open(c.Dir, o)
	if err != nil {
		return nil, err
	}
	if err := agent.BeginIdentities(c.Dir, store); err != nil {
		o.Log.Warn("cannot record that the store is new; set pathHeaderAllowSlash on its hdfs sinks", "err", err)
	}
	if err := agent.RemoveScratch(c.Dir); err != nil {
		o.Log.Warn("cannot remove the scratch files of the last run", "err", err)
	}
	copied := is.File != "" && is.File != fileID(filepath.Join(c.Dir, ownerFile)) || repairedMember(store, is, *c)
	if image, clustered, err := broker.StoredMetadata(store); err != nil {
		o.Log.Warn("cannot check the data directory's owner against the metadata", "err", err) // peers may repair the log
	} else {
		if is.ID == 0 {
			is = ownerIn(image, store.ID(), clustered, *c)
			is.keepID(c)
		}
		if is.ID != 0 {
			is = is.in(image)
		}
	}
	if err = cmp.Or(is.check(*c), checkRehearsal(*c, store)); err == nil && copied {
		err = broker.MarkCopied(store)
	}
	if err != nil {
		if closeErr := store.Close(); closeErr != nil {
			o.Log.Warn("closing the store failed", "err", closeErr)
		}
		return nil, err
	}
	// A used directory of unknown owner is claimed only once the node serves.
	if runsBroker(*c) && (fresh || is.ID != 0) {
		is.Name, is.ID, is.Standalone = c.Name, c.BrokerID(), !c.Cluster.On()
		is.save(c.Dir, true, o.Log)
	}
	return store, nil
}

// repairedMember reports whether a repair may have taken from store that it has peers.
func repairedMember(store *persistence.Store, is owner, c config.Node) bool {
	_, repaired, _ := store.Get(persistence.RepairedKey()) // the broker reports the error
	_, err := os.Stat(filepath.Join(c.Dir, addressesFile))
	return repaired && (len(is.Peers) > 0 || err == nil || len(c.Cluster.Routes) > 0 || c.Cluster.URL != "")
}

// runsBroker reports whether a node with the settings c serves topics.
func runsBroker(c config.Node) bool { return c.Kafka.Listen != "" || c.Kafka.Always || c.Cluster.On() }

// recordOwner brings the owner file up to date with the metadata of a serving node.
func (m *membership) recordOwner() {
	if b := m.Broker(); b != nil && m.waiting.Load() == nil {
		c := m.env.Config
		owner{Name: c.Name, ID: b.Catalog.Node(), Standalone: !c.Cluster.On()}.in(b.Catalog.Controller().Image()).save(c.Dir, false, m.env.Log)
	}
}
