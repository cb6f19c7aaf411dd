package connectors

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// Two nodes write the same letters, and the sink's node is killed while it gets the other's.
func TestALakesDeadLettersLandOnceThoughNodesAreKilled(t *testing.T) {
	tier.Full(t)
	const records = 600
	c := harness.NewCluster(t, harness.ClusterSettings{})
	c.Create("orders", 1, 3)
	deploy := func(prefix string) {
		file := filepath.Join(c.Dir, "lake.yaml")
		harness.Must(t, os.WriteFile(file, fmt.Appendf(nil, "version: 1\nagents:\n  web:\n    channels: {in: {type: topic, topic: orders}}\n"+
			"    sinks: {files: {type: hdfs, channel: in, hdfs: {path: 'file://%s/lake', filePrefix: '%s', fileSuffix: .txt, fileType: DataStream, "+
			"rollInterval: 0, rollSize: 0, rollCount: 0}}}\n", c.Dir, prefix), 0o600))
		c.Nodes[1].Do("deploy", file)
	}
	letters := func(m *harness.Member) int {
		text, _ := os.ReadFile(filepath.Join(m.Data, "dead-letters", "web", "files.jsonl"))
		return strings.Count(string(text), "\n")
	}
	writer := func(among []*harness.Member) *harness.Member {
		hasAll := func(m *harness.Member) bool { return letters(m) >= records/2 }
		harness.Until(t, "a node has written the letters", func() bool { return slices.ContainsFunc(among, hasAll) })
		return among[slices.IndexFunc(among, hasAll)]
	}
	landed := func() (lines []string) {
		names, _ := filepath.Glob(filepath.Join(c.Dir, "lake", "*.txt"))
		for _, name := range names {
			text, err := os.ReadFile(name)
			harness.Must(t, err)
			lines = append(lines, strings.Fields(string(text))...)
		}
		return slices.Sorted(slices.Values(lines))
	}
	var want []string
	var batch []*kgo.Record
	for i := range records {
		want = append(want, fmt.Sprint(strings.Repeat("\x00\x00\x00\x00\x63", i%2), i)) // every other has an unknown schema id
		batch = append(batch, &kgo.Record{Topic: "orders", Value: []byte(want[i])})
	}
	slices.Sort(want)
	harness.Must(t, c.Client().ProduceSync(t.Context(), batch...).FirstErr())

	deploy("by%{body.x}")
	first := writer(c.Nodes[1:])
	first.Kill()
	second := writer(c.Others(first))
	first.Start()
	deploy("all")
	harness.Until(t, "the good records have landed", func() bool { return len(landed()) >= records/2 })

	redrive := harness.Command(nil, "dlq", "redrive", "web/files", "--node", first.Name(), "--rate", "50", "--server", "http://"+first.HTTP)
	harness.Must(t, redrive.Start())
	harness.Until(t, "some letters have landed", func() bool { return len(landed()) > records/2 })
	second.Kill()
	second.Start()
	if err := redrive.Wait(); err != nil || !slices.Equal(landed(), want) {
		t.Fatalf("redrive: %v; the lake has %d of %d records", err, len(landed()), records)
	}
	out := second.Do("dlq", "redrive", "web/files", "--node", second.Name())
	if left := letters(first) + letters(second); left > 0 || !slices.Equal(landed(), want) {
		t.Errorf("%s%d letters are left, and the lake has %d of %d records", out, left, len(landed()), records)
	}
}
