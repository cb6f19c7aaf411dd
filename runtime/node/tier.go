package node

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/client/kerberos"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/internal/tierstore/stores"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/tier"
	"github.com/sluicehq/sluice/topologies"
)

func openTierStore(c config.Tier) (tierstore.Store, error) {
	store, err := stores.Open(c.URL, kerberos.Config{Principal: c.Principal, Keytab: c.Keytab})
	if err != nil {
		return nil, fmt.Errorf("tier: %w", err)
	}
	return store, nil
}

// checkTier finds the mistakes that need no request: a node starts while its store is down.
func checkTier(c config.Node) error {
	if c.Tier.URL == "" {
		if c.Tier.Backup {
			return errors.New("--tier-backup needs a tier: name its bucket or directory in --tier")
		}
		if strings.EqualFold(c.Kafka.Configs["remote.log.storage.system.enable"], "true") {
			return errors.New("remote.log.storage.system.enable needs a tier: name its bucket or directory in --tier")
		}
		return nil
	}
	store, err := openTierStore(c.Tier)
	if err == nil {
		store.Close()
	}
	return err
}

// newTiering returns nil for a node without a tier.
func newTiering(ks *kafkaService) (*tier.Service, error) {
	c := ks.env.Config
	if c.Tier.URL == "" || !runsBroker(c) {
		return nil, nil
	}
	store, err := openTierStore(c.Tier)
	if err != nil {
		return nil, err
	}
	budget := c.Memory.WithDefaults().Budget
	spill := tierstore.SpillOptions{Dir: c.Dir, Space: ks.env.store.Scratch()}
	if cipher := ks.env.store.Cipher(); cipher != nil {
		spill.Cipher = cipher
	}
	return tier.New(tier.Options{
		Options:  tierstore.Options{Store: store, Log: ks.env.Log, CacheBytes: max(budget/8, 16<<20), Spill: spill, Compress: c.Tier.Compress},
		Interval: max(period.TierUpload.Of(cmp.Or(c.Tier.Interval, period.TierUpload.Default)), time.Second), UploadBytes: max(budget/4, 4<<20),
		URL: c.Tier.URL, Backup: c.Tier.Backup, Grace: period.BackupGrace.Of(c.Tier.BackupGrace), GraceOmitted: c.Tier.BackupGraceOmitted, Dir: c.Dir, Mount: mountID(c.Dir), Peers: ks.Peers,
		ScrubInterval: c.Tier.ScrubInterval, ScrubRate: c.Scrub.WithDefaults().Rate,
		Disk: ks.env.store, Tree: ks.env.tree, Broker: ks.cluster.Broker, Client: ks.LocalClients().ForNode, Keys: ks.env.keys,
	}), nil
}

// mountID names a directory as this machine has it mounted now, or is "" if it cannot. A clone of
// the block device has the same files, but another device number or kernel.
func mountID(dir string) string {
	var stat unix.Stat_t
	if unix.Stat(dir, &stat) != nil {
		return ""
	}
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil { // only Linux has it
		host, _ := os.Hostname()
		boot = []byte(host)
	}
	return fmt.Sprintf("%s %d %d %s", bytes.TrimSpace(boot), stat.Dev, stat.Ino, fileID(dir))
}

func (ks *kafkaService) tierWarnings() (reasons []admin.Reason) {
	var warnings []string
	if status := ks.Tiering.Status(); status != nil {
		warnings = status.Warnings
	} else if image := ks.cluster.metadata(); image != nil && image.Uses(controller.Tiering) && slices.ContainsFunc(image.Topics(), (*controller.Topic).Tiered) {
		warnings = []string{"the cluster has tiered topics, which this node can neither upload nor read in full: restart it with --tier"}
	} else if image != nil && image.BackedUp() {
		warnings = []string{"the cluster has a backup in a tier, which this node cannot keep up to date: restart it with --tier"}
	}
	for _, text := range warnings {
		reasons = append(reasons, admin.Reason{Part: "store", State: agent.Running, Reason: topologies.Redact(text)})
	}
	return reasons
}

// startTier returns no stop, as that of the tier has several steps; see shutdown.Tier.
func (ks *kafkaService) startTier() (stop func()) {
	ks.Tiering.Start()
	return nil
}
