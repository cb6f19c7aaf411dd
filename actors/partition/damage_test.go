package partition_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A follower that reads what its disk has changed gives its log up, and gets all
// of it from the others again.
func TestAReplicaThatFindsDamageIsFilledAgain(t *testing.T) {
	c := newCluster(t, 3)
	c.start(orders, c.nodes)
	var want []string
	for i := range 5 {
		v := strings.Repeat(string(rune('a'+i)), 20<<10)
		want = append(want, stringOf(c.produce(orders, by(batch(v), 7, 0, int32(i))), v))
	}
	lead, _ := c.leader(orders)
	i := slices.IndexFunc(c.nodes, func(m *member) bool { return m != lead })
	follower := c.nodes[i]
	r, _ := follower.replica(orders)
	c.until("the follower knows what is committed", func() bool { return r.HighWatermark() == 5 })
	flip(t, follower.dir, strings.Repeat("c", 100))
	if _, err := r.Read(2, 5, 1<<20, nil); err == nil {
		t.Fatal("what was changed was read without an error")
	}
	c.until("the follower has everything again", func() bool {
		out, err := r.Read(0, 5, 1<<20, nil)
		return err == nil && r.HighWatermark() == 5 && len(out) > 5*20<<10
	})
	if got := values(t, r); !slices.Equal(got, want) {
		t.Errorf("it has %d records, want %d", len(got), len(want))
	}
	if o := c.produce(orders, by(batch("more"), 7, 0, 5)); o != 5 {
		t.Errorf("the next record is at %d, want 5", o)
	}
}

// flip changes a bit of what in the segments below dir.
func flip(t *testing.T, dir, what string) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "segments", "*", "*.seg"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		raw, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		at := bytes.Index(raw, []byte(what))
		if at < 0 {
			continue
		}
		f, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if _, err := f.WriteAt([]byte{raw[at] ^ 1}, int64(at)); err != nil {
			t.Fatal(err)
		}
		return
	}
	t.Fatalf("nothing to change in %s", dir)
}
