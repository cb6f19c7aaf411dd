// Package migrate has the steps that convert what nodes, agents and edge hosts of earlier releases kept
// in their own store. They follow the store's own; persistence/internal/migrate runs both, and has the rules.
//
// A step spells out the keys and values that it converts, so that it stays right when their owner changes.
// What a cluster replicates, or what lies outside the store, cannot be converted here: the upgrade.go of
// its package reads it.
package migrate

import (
	"bytes"
	"strings"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/channelstate"
)

// Steps returns the table, for persistence.Options.Migrations.
func Steps() []persistence.Migration {
	return []persistence.Migration{
		// No file channel keeps batches below its cursor.
		{Name: "trim file channels", Run: trimChannels},
		// The key "runs" ends with the store's last incarnation, and there is no key "incarnation".
		{Name: "list the node's incarnations", Run: listIncarnations},
	}
}

// apply is admitted on a full disk: these writes are small, and the node must start to free space.
func apply(store *persistence.Store, w *persistence.Write) error {
	w.Admitted, w.Strict = true, true
	return store.Do(w)
}

// trimChannels frees what 2bd0d21 left: it trimmed a channel's log one commit after the cursor, so an
// idle channel kept its last events. A repair can also leave a cursor ahead of its log's start.
func trimChannels(store *persistence.Store, progress persistence.MigrationProgress) error {
	logs := store.Logs()
	for i, name := range logs {
		progress(i, len(logs))
		names, isChannel := strings.CutPrefix(name, "channel/")
		if !isChannel {
			continue
		}
		agent, channel, _ := strings.Cut(names, "/")
		value, _, err := store.Get(persistence.ChannelKey(agent, channel, "cursor"))
		if err != nil {
			return err
		}
		cursor, _, err := channelstate.ParseCursor(value)
		if err != nil {
			continue // it has none, or a damaged one that the channel reports; the other agents must start
		}
		log := store.FindLog(name)
		if to := min(cursor, log.Next()); to > log.Start() {
			if err := apply(store, &persistence.Write{Trims: []persistence.Trim{{Log: log, To: to}}}); err != nil {
				return err
			}
		}
	}
	return nil
}

// listIncarnations joins two keys. Every release up to 65756b96 wrote its incarnation, and only that
// one also the list. A list that ends otherwise has missed a run after a downgrade, and says nothing.
func listIncarnations(store *persistence.Store, _ persistence.MigrationProgress) error {
	lastKey, listKey := persistence.NodeKey("incarnation"), persistence.NodeKey("runs")
	last, _, err := store.Get(lastKey)
	if err != nil || len(last) != 8 {
		return err
	}
	list, _, err := store.Get(listKey)
	if err != nil {
		return err
	}
	if !bytes.HasSuffix(list, last) {
		list = last
	}
	return apply(store, &persistence.Write{Sets: []persistence.KV{{Key: listKey, Value: list}}, Deletes: [][]byte{lastKey}})
}
