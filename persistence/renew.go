package persistence

import (
	"bytes"
	"fmt"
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
	if err := c.queue.flushState(); err != nil {
		return nil, err
	}
	c.queue.refuse(old)
	r := registration{name: name, flush: o.Flush, state: o.statePrefixes(gid)}
	l, err := c.newLog(gid, r, false)
	if err != nil {
		return nil, fmt.Errorf("renew log %s: %w", name, err)
	}
	l.fresh = true
	gone := registration{name: name, flush: Always, deleted: true}
	w := &Write{Sets: []KV{{registryKey(old.gid), gone.encode()}, {registryKey(gid), r.encode()}}, after: old}
	promised := []byte{KeyHardState}
	if members {
		promised = append(promised, KeyConfState)
	}
	for _, family := range promised {
		prefix := logKey(old.gid, family)
		err := c.kv.scan(prefix, prefix, func(k, v []byte) error {
			w.Sets = append(w.Sets, KV{l.StateKey(family, k[len(prefix):]...), bytes.Clone(v)})
			return nil
		})
		if err != nil {
			return nil, fmt.Errorf("renew log %s: %w", name, err)
		}
	}
	w.Sets = append(w.Sets, KV{l.uncleanKey(), []byte(why)})
	if err := c.queue.Do(w); err != nil {
		return nil, fmt.Errorf("renew log %s: %w", name, err)
	}
	c.add(l)
	c.remove(old)
	return l, nil
}
