package persistence

import (
	"errors"
	"strings"
	"testing"
)

func TestAFullDiskSuggestsOnlyWhatTheNodeCanDo(t *testing.T) {
	s, fill := openOnVolume(t)
	fill()

	create := func(name string, raft bool) error {
		_, err := s.OpenLog(name, LogOptions{Raft: raft})
		return err
	}
	expect := func(after string, err error, topics, sinks bool) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", after, err)
		}
		err = s.Writable()
		if !errors.Is(err, ErrNoSpace) {
			t.Fatalf("%s: got %v, want ErrNoSpace", after, err)
		}
		if text := err.Error(); strings.Contains(text, "topic") != topics || strings.Contains(text, "sinks") != sinks {
			t.Errorf("%s: got %q, want topics named: %t, sinks named: %t", after, text, topics, sinks)
		}
	}
	expect("only metadata", create("metadata", true), false, false)
	expect("a channel added", create("channel", false), false, true)
	expect("a partition added", create("partition", true), true, true)
	expect("the channel deleted", s.DeleteLog("channel"), true, false)
	expect("the partition deleted", s.DeleteLog("partition"), false, false)
}
