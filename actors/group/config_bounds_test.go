package group

import "testing"

type configuredWorld struct {
	World
	value string
}

func (w configuredWorld) GroupConfig(_, _ string) (string, bool) { return w.value, true }

func TestAGroupsConfigIsCappedByBoundsThatNarrowedSinceItWasSet(t *testing.T) {
	c := Defaults().With(map[string]string{"group.share.max.delivery.count.limit": "6", "group.share.min.delivery.count.limit": "4"})
	for stored, want := range map[string]string{"9": "6", " 5": "5", "2": "4"} {
		if got, _ := c.Own(configuredWorld{value: stored}, "g", "share.delivery.count.limit"); got != want {
			t.Errorf("a stored %q counts as %q, want %q", stored, got, want)
		}
	}
}
