package persistence

import (
	"bytes"
	"fmt"

	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
)

// RenewLog implements Store.RenewLog.
func (c *catalogue) RenewLog(name string, o LogOptions, members bool, why string) (*Log, error) {
	if o.Flush == (Policy{}) {
		o.Flush = c.opt.Flush
	}
	c.openMu.Lock()
	defer c.openMu.Unlock()
	old, gid := c.byName(name), c.unusedGID()
	if old == nil || !o.Raft {
		return nil, fmt.Errorf("renew log %s: there is no raft log of this name", name)
	}
	if err := c.queue.FlushState(old.StateKey(KeyHardState)); err != nil {
		return nil, err
	}
	c.queue.refuse(old)
	r := layout.Registration{Name: name, Flush: o.Flush, State: o.statePrefixes(gid)}
	l, err := c.newLog(gid, r, false)
	if err != nil {
		return nil, fmt.Errorf("renew log %s: %w", name, err)
	}
	gone := layout.Registration{Name: name, Flush: Always, Deleted: true}
	w := &Write{Sets: []KV{{Key: keys.Registry(old.index.GID), Value: gone.Encode()}, {Key: keys.Registry(gid), Value: r.Encode()}}, after: old}
	promised := []byte{KeyHardState}
	if members {
		promised = append(promised, KeyConfState)
	}
	for _, family := range promised {
		prefix := keys.Log(old.index.GID, family)
		err := c.kv.Scan(prefix, prefix, func(k, v []byte) error {
			w.Sets = append(w.Sets, KV{Key: l.StateKey(family, k[len(prefix):]...), Value: bytes.Clone(v)})
			return nil
		})
		if err != nil {
			return nil, fmt.Errorf("renew log %s: %w", name, err)
		}
	}
	w.Sets = append(w.Sets, KV{Key: keys.Unclean(l.index.GID), Value: []byte(why)})
	if err := c.queue.Do(w); err != nil {
		return nil, fmt.Errorf("renew log %s: %w", name, err)
	}
	c.add(l)
	c.remove(old)
	return l, nil
}
