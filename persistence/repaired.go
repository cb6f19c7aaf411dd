package persistence

// RepairedKey is set by a repair that may have lost whole logs, and deleted by whoever knows
// which logs the store should have, after RecreateLogs.
func RepairedKey() []byte { return NodeKey("repaired") }

// UncheckedTransactionsKey is set by every repair, which may have lost a transaction's marker or
// its coordinator's record of it. The node deletes it once no transaction hangs.
func UncheckedTransactionsKey() []byte { return NodeKey("repaired/transactions") }

// RecreateLogs implements Store.RecreateLogs.
func (c *catalogue) RecreateLogs(names []string) error {
	var sets []KV
	for _, name := range names {
		l := c.byName(name)
		if l == nil {
			var err error
			if l, err = c.OpenLog(name, LogOptions{Raft: true, Unclean: true}); err != nil {
				return err
			}
		}
		if l.lastEntry().Index == 0 {
			sets = append(sets, KV{l.uncleanKey(), []byte("repaired: the log has no entries left")}, KV{l.acceptedKey(), []byte{1}})
		}
	}
	return c.queue.setAll(sets)
}
