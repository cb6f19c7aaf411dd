package persistence

import (
	"encoding/binary"

	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/recovery"
	"github.com/sluicehq/sluice/persistence/internal/writes"
	"github.com/sluicehq/sluice/persistence/record"
)

// Raft counts on it that what a member has acknowledged is there for ever. Where
// a start finds that it may not be, the log of a group of several is marked: its
// member takes part in nothing until a leader has brought it up to date, and
// takes the mark away itself. The only member of a group has nobody to ask: its
// log goes on behind whatever may have been lost.

// UncleanKey is the mark of such a log: text that says why.
func UncleanKey(log interface {
	StateKey(family byte, more ...byte) []byte
}) []byte {
	return log.StateKey(KeyConfState, 'u')
}

// Unclean says why the log may lack what it has acknowledged to other members of
// its group, or is empty.
func (l *Log) Unclean() (why string, err error) {
	v, ok, err := l.Get(keys.Unclean(l.index.GID))
	if err != nil || !ok {
		return "", err
	}
	if len(v) < 2 {
		return "marked as possibly incomplete in an earlier run", nil
	}
	return string(v), nil
}

// Accepted says whether an operator has accepted that what the log lacks may be
// lost to its group as well.
func (l *Log) Accepted() (bool, error) {
	_, ok, err := l.Get(keys.Accepted(l.index.GID))
	return ok, err
}

// Unused is an offset from which on the log has never given out any, also where
// it has lost its end.
func (l *Log) Unused() record.Offset {
	if gap, _, _ := l.Get(keys.Gap(l.index.GID)); len(gap) == 8 { // after an error, the wider gap is safe
		return l.Next() + record.Offset(binary.BigEndian.Uint64(gap))
	}
	return max(l.Next(), record.Offset(l.queue.highBefore)) + recovery.GapAfterLoss
}

// DoubtAll implements Store.DoubtAll.
func (c *catalogue) DoubtAll(why string) error {
	if err := c.queue.FlushLazy(); err != nil {
		return err
	}
	var marks []KV
	for _, l := range c.sortedLogs() {
		several, err := l.index.Several()
		if err != nil {
			return err
		}
		if several {
			marks = append(marks, KV{Key: keys.Unclean(l.index.GID), Value: []byte(why)})
		}
	}
	return writes.SetAll(c.queue, marks)
}

// emptyLogs returns those of the named raft logs that have no entry. Missing ones are created, unclean.
func (c *catalogue) emptyLogs(names []string) (empty []*index.Log, err error) {
	for _, name := range names {
		l := c.byName(name)
		if l == nil {
			if l, err = c.OpenLog(name, LogOptions{Raft: true, Unclean: true}); err != nil {
				return nil, err
			}
		}
		if l.index.LastEntry().Index == 0 {
			empty = append(empty, l.index)
		}
	}
	return empty, nil
}

// RecreateLogs implements Store.RecreateLogs.
func (c *catalogue) RecreateLogs(names []string) error {
	logs, err := c.emptyLogs(names)
	if err != nil {
		return err
	}
	var sets []KV
	for _, l := range logs {
		sets = append(sets, KV{Key: keys.Unclean(l.GID), Value: []byte("repaired: the log has no entries left")}, KV{Key: keys.Accepted(l.GID), Value: []byte{1}})
	}
	return writes.SetAll(c.queue, sets)
}
