package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/encryption"
)

const (
	// inventoryFile is in the backup of a cluster member, and is not restored.
	inventoryFile = "inventory"
	inventoryMax  = 256 << 20 // bytes
)

// inventory writes what the snapshot holds: the logs that were complete before and after it was
// taken. If the metadata cannot be read, the backup has none; damage fails it further on.
func (c *copier) inventory(store *persistence.Store, before *broker.Inventory) error {
	after, _ := broker.TakeInventory(store)
	if before == nil || after == nil {
		return nil
	}
	before.Complete = slices.DeleteFunc(before.Complete, func(log string) bool {
		_, still := slices.BinarySearch(after.Complete, log)
		return !still
	})
	text, err := json.Marshal(before)
	if err != nil {
		return err
	}
	return c.file(inventoryFile, bytes.NewReader(text))
}

// inventoryReader is a target that keeps only the inventory.
type inventoryReader struct {
	discard
	found *broker.Inventory
}

func (r *inventoryReader) File(name string, content io.Reader) error {
	if name == inventoryFile {
		if err := json.NewDecoder(io.LimitReader(content, inventoryMax)).Decode(&r.found); err != nil {
			return fmt.Errorf("read the list of partitions: %w", err)
		}
	}
	return r.discard.File(name, content)
}

// Set finds what the backups of a cluster's nodes lack together. The zero value is empty.
type Set struct {
	newest   *broker.Inventory
	stores   []string
	complete map[string]bool
}

// Add verifies a backup, and adds it to the set. keys are needed if it is encrypted.
func (s *Set) Add(ctx context.Context, from io.Reader, keys *encryption.Keyring, progress Progress) error {
	r, h, err := openMetered(ctx, from, progress)
	if err == nil && r.encrypted() {
		err = r.unlock(keys)
	}
	var content inventoryReader
	if err == nil {
		err = r.copyTo(&content)
	}
	switch inv := content.found; {
	case err != nil:
		return err
	case inv == nil:
		return errNoInventory
	case slices.Contains(s.stores, h.Store.ID):
		return errors.New("another of the files is a backup of the same node: name one for each node")
	case s.newest == nil:
		s.newest, s.complete = inv, map[string]bool{}
	case inv.Cluster != s.newest.Cluster:
		return fmt.Errorf("it is of cluster %q, and the files before it are of cluster %q", inv.Cluster, s.newest.Cluster)
	case inv.Epoch > s.newest.Epoch:
		s.newest = inv
	}
	s.stores = append(s.stores, h.Store.ID)
	for _, log := range content.found.Complete {
		s.complete[log] = true
	}
	return nil
}

// Missing returns the nodes without a backup in the set, and the partitions of which no backup
// has a complete copy, by the newest metadata among them.
func (s *Set) Missing() (nodes []string, partitions []broker.Placed) {
	nodes, partitions = []string{}, []broker.Placed{}
	if s.newest == nil {
		return nodes, partitions
	}
	for store, name := range s.newest.Nodes {
		if !slices.Contains(s.stores, store) {
			nodes = append(nodes, name)
		}
	}
	slices.Sort(nodes)
	for _, p := range s.newest.Partitions {
		if !s.complete[p.Log] {
			partitions = append(partitions, p)
		}
	}
	return nodes, partitions
}
