package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const readersOfCopies = `version: 1
agents:
  lake:
    channels: {c: {type: topic, topic: '^in.*'}}
    sinks: {k: {type: hdfs, channel: c, hdfs: {path: 'file://DIR/lake', fileType: DataStream, fileSuffix: .txt, rollInterval: 1}}}
  source:
    sources: {r: {type: kafka, channels: [c], kafka.topics.regex: '^in.*', kafka.bootstrap.servers: 'this-node:9092', kafka.consumer.auto.offset.reset: earliest}}
    channels: {c: {type: file}}
    sinks: {k: {type: hdfs, channel: c, hdfs: {path: 'file://DIR/source', fileType: DataStream, fileSuffix: .txt, rollInterval: 1}}}
`

func TestReadersOfTheReleaseGoBackOnlyInATopicThatItHasCopiedAgain(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	harness.ForEachReleaseFrom(t, harness.FifthRelease, checkReadersOfCopies)
}

func checkReadersOfCopies(t *testing.T, from harness.Release) {
	d := from.Data(t, "copied-again")
	n := d.Standalone("")
	var written []string
	write := func(client *kgo.Client, topic string, count int) {
		for range count {
			written = append(written, fmt.Sprint(topic, "-", len(written)))
			harness.Must(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte(written[len(written)-1])}).FirstErr())
		}
	}
	await := func(reader string) (lines []string) {
		harness.Until(t, reader+" has all records", func() bool {
			lines = nil
			files, _ := filepath.Glob(filepath.Join(n.C.Dir, reader, "*.txt"))
			for _, file := range files {
				text, _ := os.ReadFile(file) // a failure shows as missing records
				lines = append(lines, strings.Fields(string(text))...)
			}
			return !slices.ContainsFunc(written, func(value string) bool { return !slices.Contains(lines, value) })
		})
		return lines
	}
	file := d.Path("readers.yaml")
	d.Written(&written, func([]string) {
		source := d.Standalone("source")
		source.Wrap = n.Wrap
		source.Start()
		n.Start()
		there, here := source.C.NewClient(), n.C.NewClient()
		for _, topic := range []string{"in.once", "in.again"} {
			source.C.Create(topic, 1, 1)
			write(there, topic, 2)
		}
		n.Do("link", "create", "first", "--from", source.Kafka)
		n.Do("link", "promote", "first")
		write(here, "in.once", 3)
		write(here, "in.again", 3)
		harness.WriteFile(t, file, strings.ReplaceAll(readersOfCopies, "DIR", n.C.Dir))
		n.Do("deploy", file)
		await("lake")
		await("source")
		n.Do("undeploy", "readers")

		write(here, "in.once", 2)
		write(there, "in.again", 8)
		n.Do("link", "delete", "first")
		_, err := kadm.NewClient(here).DeleteTopic(t.Context(), "in.again")
		harness.Must(t, err)
		n.Do("link", "create", "second", "--from", source.Kafka, "--topics", "in.again")
		n.Do("link", "promote", "second")
		n.Stop()
		source.LoseDisk()
	})
	n.Start()
	n.Do("deploy", file)
	for _, reader := range []string{"lake", "source"} {
		once := slices.DeleteFunc(await(reader), func(line string) bool { return !strings.HasPrefix(line, "in.once") })
		if len(once) != 7 {
			t.Errorf("%s has %q of the only copy, want 7 records", reader, once)
		}
	}
}
