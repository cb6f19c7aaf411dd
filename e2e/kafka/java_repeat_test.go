package kafka

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
)

func TestJavaAndLibrdkafkaRepeatATransactionThatLostRecords(t *testing.T) {
	jars, python := harness.JavaJars(t), peers.Home(t, "confluent-python")
	java := func(set string) []string {
		return []string{"java", "-XX:TieredStopAtLevel=1", "-cp", filepath.Join(jars, set, "*"), javaSource("Repeat.java")}
	}
	for name, program := range map[string][]string{
		"Java": java("tools"), "an old Java client": java("old"), "librdkafka": {"python3", "../testdata/repeat.py"},
	} {
		t.Run(name, func(t *testing.T) {
			c := harness.NewCluster(t, harness.ClusterSettings{})
			c.Create("orders", 3, 1)
			app := exec.CommandContext(t.Context(), program[0], slices.Concat(program[1:], []string{c.Nodes[2].Kafka, "orders"})...)
			var stderr strings.Builder
			app.Env, app.Stderr = append(os.Environ(), "PYTHONPATH="+python), &stderr
			in, err := app.StdinPipe()
			harness.Must(t, err)
			out, err := app.StdoutPipe()
			harness.Must(t, err)
			harness.Must(t, app.Start())
			written, _ := bufio.NewReader(out).ReadString('\n') // Wait has the cause

			c.Nodes[1].LoseDisk()
			c.Nodes[1].Start()
			harness.Must(t, in.Close())
			err = app.Wait()
			if err != nil || written != "written\n" {
				t.Fatalf("it printed %q, and ended with %v: %s", written, err, &stderr)
			}
			harness.ProduceTo(t, c.NewClient(), "orders", 3, "last")
			got := c.ReadCommitted("orders", 3, "last")
			if !slices.Equal(got, slices.Repeat([]string{"whole last"}, 3)) {
				t.Errorf("the partitions have %q, want only the repeated transaction", got)
			}
		})
	}
}
