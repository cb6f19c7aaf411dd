package taildir

import "testing"

func TestOnlyAnOperatorsChangeOverrulesTheCheckpoints(t *testing.T) {
	for name, c := range map[string]struct {
		facts  positionFacts
		want   precedence
		logged bool
	}{
		"deleted":           {positionFacts{missing: true, sameDir: true}, fileWins, true},
		"edited":            {positionFacts{sameDir: true}, fileWins, true},
		"previous version":  {positionFacts{own: true, superseded: true, sameDir: true}, fileWins, true},
		"new name":          {positionFacts{missing: true, moved: true, renamed: true, sameDir: true}, fileWins, true},
		"new store":         {positionFacts{newStore: true, unhashed: true}, entriesWin, false},
		"crash in a write":  {positionFacts{own: true, sameDir: true}, checkpointsWin, false},
		"never written":     {positionFacts{missing: true, unchanged: true, sameDir: true}, checkpointsWin, false},
		"read-only":         {positionFacts{unchanged: true, sameDir: true}, checkpointsWin, false},
		"new container":     {positionFacts{missing: true}, checkpointsWin, true},
		"named after a pod": {positionFacts{missing: true, moved: true, renamed: true}, checkpointsWin, true},
		"file of an image":  {positionFacts{}, entriesWin, true},
		"new home":          {positionFacts{missing: true, moved: true, sameDir: true}, checkpointsWin, true},
		"restored":          {positionFacts{restored: true, missing: true, sameDir: true}, ignoreFile, true},
		"second reader":     {positionFacts{foreign: true, byOther: true, sameDir: true}, ignoreFile, true},
		"new second reader": {positionFacts{foreign: true, byOther: true, newStore: true}, ignoreFile, true},
		"predecessor":       {positionFacts{byOther: true, sameDir: true}, entriesWin, true},
		"rollback":          {positionFacts{leftBehind: true, moved: true, renamed: true, sameDir: true}, ignoreFile, true},
	} {
		if got, reason := c.facts.decide(); got != c.want || (reason != "") != c.logged {
			t.Errorf("%s: got precedence %d and reason %q, want %d, logged %v", name, got, reason, c.want, c.logged)
		}
	}
}
