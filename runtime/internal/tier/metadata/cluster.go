// Package metadata owns what the tier keeps in the cluster's metadata: which directories of the store
// are the cluster's, how far its catalog is, and the restore that is in progress.
package metadata

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/topologies/configs"
)

// Cluster reads and changes the metadata from one node. Its exported fields do not change.
// Tier has always been configured by the newest View that was handed out.
type Cluster struct {
	// Replicas is the broker's part with the metadata and this node's partitions.
	Replicas func() *broker.Catalog
	Tier     *tierstore.Tier
	Disk     *persistence.Store
	Log      *slog.Logger
	StoreID  string // see Progress.Store
	// GracePeriod is --tier-backup-grace. With GraceOmitted it is only the default.
	GracePeriod  time.Duration
	GraceOmitted bool

	mu     sync.Mutex
	newest *View
}

// Node is the id of this node.
func (c *Cluster) Node() int32 { return c.Replicas().Node() }

// Controller changes the metadata.
func (c *Cluster) Controller() controller.Ref { return c.Replicas().Controller() }

// IsController goes by the metadata that this node has; see HasQuorum.
func (c *Cluster) IsController() bool { return c.Controller().Image().Controller == c.Node() }

// quorumTimeout is how long a majority has to confirm the controller.
const quorumTimeout = 3 * time.Second

// HasQuorum reports whether this node is the controller of a majority.
func (c *Cluster) HasQuorum(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	return c.Controller().CatchUp(ctx) == nil && c.IsController()
}

// View returns the current view, by which the node's Tier is then configured.
func (c *Cluster) View() *View {
	c.mu.Lock()
	defer c.mu.Unlock()
	if image := c.Controller().Image(); c.newest == nil || c.newest.Image != image {
		v := &View{Image: image, State: StateOf(image), Lineage: image.Lineage()}
		v.Progress, _ = Object[Progress](image, ProgressName)
		v.Order, _ = Object[*Order](image, OrderName)
		v.Owned = v.State.WithOwnership(true)
		c.newest = v
		c.Tier.Configure(c.settings(v))
	}
	return c.newest
}

// FreshView has all changes that were made before the call.
func (c *Cluster) FreshView(ctx context.Context) (*View, error) {
	err := c.Controller().CatchUp(ctx)
	return c.View(), err
}

func (c *Cluster) settings(v *View) tierstore.Settings {
	b, image := c.Replicas(), v.Image
	self := image.ResourceOf(b.Node())
	number := func(name string) int64 {
		config, _ := configs.Broker.Find(name)
		n, _ := strconv.ParseInt(strings.TrimSpace(image.Values(self, config, b.Node(), b.Settings().Configs)[0].Text), 10, 64) // checked when it was set
		return n
	}
	millis := func(name string) time.Duration {
		return time.Duration(min(number(name), math.MaxInt32)) * time.Millisecond
	}
	return tierstore.Settings{
		Paused:       v.Paused(),
		Incarnations: Usable(StateOf(image).Incarnations),
		CopyRate:     number("remote.log.manager.copy.max.bytes.per.second"), FetchRate: number("remote.log.manager.fetch.max.bytes.per.second"),
		FetchWait: millis("remote.fetch.max.wait.ms"), LookupTimeout: millis("remote.list.offsets.request.timeout.ms"),
	}
}

// Inherited returns the configs of a topic that sets none, where they are not the built-in defaults.
func (c *Cluster) Inherited(v *View) map[string]string {
	return v.Effective(&controller.Topic{}, c.Node(), c.Replicas().Settings().Configs)
}

// Grace is how long a deleted topic is kept, and a backup that no node asks for.
func (c *Cluster) Grace(v *View) time.Duration {
	if !c.GraceOmitted {
		return c.GracePeriod
	}
	stored, _ := Object[BackupGrace](v.Image, GraceName)
	return max(c.GracePeriod, stored.Period)
}

// Leading returns this node's replica of a partition, if that leads.
func (c *Cluster) Leading(topic controller.TopicID, index int32) (ref partition.Ref, ok bool) {
	t, ok := c.View().TopicByID(topic)
	if !ok {
		return ref, false
	}
	ref, err := c.Replicas().Partition(partition.ID{Topic: t.Name, Index: index})
	return ref, err == nil && ref.TopicID() == topic && ref.Leading()
}

// Alter commits what edit does to the state, if it reports a change, and with it other changes.
func (c *Cluster) Alter(ctx context.Context, edit func(*State) (changed bool), others ...controller.ObjectChange) error {
	for {
		s := StateOf(c.Controller().Image())
		if !edit(&s) {
			return nil
		}
		if err := c.Controller().AlterObjects(ctx, append(others, s.Change())...); !errors.Is(err, controller.ErrObjectChanged) {
			return err
		}
	}
}

// Incarnate starts the first incarnation, or the first that is encrypted.
func (c *Cluster) Incarnate(ctx context.Context) error {
	encrypted := c.Disk.Cipher() != nil
	needed := func(s *State) bool {
		// While nodes are converted one by one, encryption begins once the catalog's writer has it.
		return s.Current().ID == 0 || encrypted && s.Current().Key == nil && c.IsController()
	}
	if !needed(&c.View().State) {
		return nil
	}
	return c.Alter(ctx, func(s *State) bool {
		if !needed(s) {
			return false
		}
		s.Begin(encrypted)
		return true
	})
}

// ForgetStore has the cluster start over in the store that its nodes have now.
func (c *Cluster) ForgetStore(ctx context.Context, changes ...controller.ObjectChange) error {
	changes = append(changes, Remove(ReportName))
	for _, o := range c.View().Objects(controller.TierDeletedKind) {
		changes = append(changes, controller.ObjectChange{Kind: o.Kind, Name: o.Name})
	}
	return c.Alter(ctx, func(s *State) bool {
		c.Log.Warn("the cluster starts over in this tier; delete its directories in the old one", "directories", catalog.IDsOf(s.Incarnations))
		*s = State{Version: s.Version}
		return true
	}, changes...)
}
