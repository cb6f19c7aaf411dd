package upload

import (
	"testing"
	"time"
)

func TestMergesFollowElectionsAndChanges(t *testing.T) {
	const day = 24 * time.Hour
	var s mergeSchedule
	now := time.Unix(1e9, 0)
	for _, step := range []struct {
		what  string
		after time.Duration
		is    tierChanges
		want  bool
	}{
		{"an election", 0, tierChanges{}, false},
		{"a minute later", time.Minute, tierChanges{}, true},
		{"an idle week", 7 * day, tierChanges{}, false},
		{"31 uploads", time.Hour, tierChanges{smallUploads: 31}, false},
		{"32 uploads", 0, tierChanges{smallUploads: 32}, true},
		{"a trim", day, tierChanges{smallUploads: 32, start: 5}, false},
		{"a day after the trim", day, tierChanges{smallUploads: 32, start: 5}, true},
	} {
		now = now.Add(step.after)
		if got := s.due(step.is, now); got != step.want {
			t.Errorf("%s: due is %t", step.what, got)
		}
		if step.want {
			s.finished(step.is, false, now)
		}
	}
	s.finished(s.seen, true, now)
	if s.due(s.seen, now) || !s.due(s.seen, now.Add(time.Minute)) {
		t.Error("want a damaged object to be read again after a minute")
	}
}
