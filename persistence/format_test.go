package persistence_test

import "testing"

func TestAnUpgradedFormatSurvivesRestartAndRestore(t *testing.T) {
	before := 1
	if suiteKeys != nil {
		before = 2
	}
	dir := t.TempDir()
	s := open(t, dir)
	p := snapshotOf(t, s)
	if p.Close(); p.Info.Format != before {
		t.Errorf("a new store has format %d, want %d", p.Info.Format, before)
	}
	if err := s.UpgradeFormat(); err != nil {
		t.Fatal(err)
	}
	closeStore(t, s)
	s = open(t, dir)
	defer closeStore(t, s)
	restored := restoreFrom(t, s.Cipher(), snapshotOf(t, s), true)
	if got := snapshotOf(t, restored).Info.Format; got != before+2 {
		t.Errorf("the restored store has format %d, want %d", got, before+2)
	}
}
