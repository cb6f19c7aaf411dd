package channeltest

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/sluicehq/sluice/actors/channel"
)

// What a topic has beyond the channel's capacity stays there until the sinks have
// made room.
func bringsWhatFits(t *testing.T, n *Node, s Subject) {
	c := n.Spawn(s.Spec(n, "c1", 20))
	for at := 0; at < 100; at += 10 {
		put(t, n, at, 10, c)
	}
	k := n.Sink("k1", c)
	defer k.Close()
	var got []string
	for len(got) < 100 {
		synctest.Wait()
		if held := n.Inspect(c).Held; held > 20 {
			t.Fatalf("a channel of 20 holds %d", held)
		}
		got = append(got, k.TakeAll(1, 7)...)
	}
	equal(t, "what came out", got, Numbered(0, 100))
}

// The process ends with leases out and some of them committed out of order. What
// was committed may come again; nothing else may be left out.
func (s Subject) comesAgainAfterRestart(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		n := Open(t, dir)
		c := n.Spawn(s.Spec(n, "c1", 1000))
		put(t, n, 0, 50, c)
		put(t, n, 50, 50, c)
		k := n.Sink("k1", c)
		n.Until("all of it is there", func() bool { return n.Inspect(c).Held == 100 })
		first, _ := k.Take(10)
		_, _ = k.Take(10)
		third, _ := k.Take(40)
		for _, l := range []*channel.Lease{third, first} {
			if err := k.Commit(nil, l); err != nil {
				t.Fatal(err)
			}
		}
		n.Close()

		n = Open(t, dir)
		defer n.Close()
		c = n.Spawn(s.Spec(n, "c1", 1000))
		k = n.Sink("k1", c)
		defer k.Close()
		put(t, n, 100, 10, c)
		var got []string
		for !slices.Contains(got, "000109") {
			got = append(got, k.TakeAll(1, 25)...)
		}
		equal(t, "what was not committed", got[len(got)-90:], Numbered(20, 90)) // in order, whatever comes before
		if want := Numbered(10, 10); !slices.Equal(got[len(got)-100:len(got)-90], want) {
			t.Errorf("before it came %v, want %v", got[:len(got)-90], want)
		}
	})
}
