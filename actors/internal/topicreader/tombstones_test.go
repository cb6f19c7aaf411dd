package topicreader

import "testing"

func TestOnlyTombstonesThatWereRemovedAheadOfAChannelAreMissed(t *testing.T) {
	for name, c := range map[string]struct {
		check             tombstoneCheck
		cleanedEnd, known int64
		note, missed      bool
	}{
		"behind its position":     {tombstoneCheck{to: 10}, 10, 0, false, false},
		"ahead of its position":   {tombstoneCheck{to: 10}, 11, 0, true, true},
		"before its first read":   {tombstoneCheck{unread: true}, 50, 0, true, false},
		"the first read goes on":  {tombstoneCheck{to: 10}, 50, 50, false, false},
		"further ones have gone ": {tombstoneCheck{to: 10}, 60, 50, true, true},
	} {
		if note, missed := c.check.step(c.cleanedEnd, c.known); note != c.note || missed != c.missed {
			t.Errorf("%s: note %t, missed %t; want %t, %t", name, note, missed, c.note, c.missed)
		}
	}
}
