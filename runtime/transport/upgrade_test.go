package transport

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/release"
)

func TestAHelloIsTakenOnlyFromANeighbouringRelease(t *testing.T) {
	listed := appendLinks(nil, nil)
	for name, c := range map[string]struct {
		said greeting
		want string // in the refusal
	}{
		"the same":                 {said: greeting{release: release.Current, hears: listed}},
		"the next":                 {said: greeting{release: release.Current + 1, hears: listed}},
		"the previous":             {said: greeting{release: release.Previous, hears: listed}},
		"without a number":         {said: greeting{hears: listed}},
		"without number and links": {greeting{}, "stop all nodes"},
		"too old":                  {greeting{release: release.Previous - 1, hears: listed}, "upgrade it"},
		"too new":                  {greeting{release: release.Current + 2, hears: listed}, "upgrade this one first"},
	} {
		payload := c.said.append(nil)
		g, err := readGreeting(payload)
		if err != nil || g.release != c.said.release {
			t.Fatalf("%s: read release %d, %v; want %d", name, g.release, err, c.said.release)
		}
		if got := fmt.Sprint(checkRelease(g)); !strings.Contains(got, cmp.Or(c.want, "<nil>")) {
			t.Errorf("%s: got %s, want %q", name, got, c.want)
		}

		local := &Transport{o: Options{Node: 1}}
		local.clusterID.Store(new(""))
		o := &OutOfBand{t: local, peers: map[int32]*outOfBandPeer{}}
		o.observe(trailer{from: 2, incarnation: 1, kind: hello}, payload)
		if got := o.Peers(); len(got) > 0 != (c.want == "") {
			t.Errorf("%s: the peers out of band are %+v", name, got)
		}
	}
}

func TestReleaseNumbersFollowTheListOfReleases(t *testing.T) {
	list, err := os.ReadFile("../../.ci/released")
	if err != nil {
		t.Fatal(err)
	}
	// Current has no line until it is released.
	if lines := release.Number(len(strings.Fields(string(list)))); lines != release.Previous && lines != release.Current || release.Current != release.Previous+1 {
		t.Errorf("%d releases are listed, but the previous is %d and this one %d", lines, release.Previous, release.Current)
	}
	if got := release.Number(0).OrPrevious(); got != release.Previous {
		t.Errorf("a hello without a number is of release %d, want %d", got, release.Previous)
	}
}
