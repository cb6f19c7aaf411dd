package clientprops_test

import (
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// component reads settings as a Kafka channel does. Each is name=value.
func component(side clientprops.Side, settings ...string) (*clientprops.Client, error) {
	prefix, values := "kafka."+string(side)+".", map[string]string{}
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		values[prefix+name] = value
	}
	return clientprops.Of(side, topologies.SettingsOf(kinds.Channel, "kafka", values), prefix)
}

// javaValues are the default and the extremes of a setting's type and range.
func javaValues(kind, standard, valid string) []string {
	values := []string{strings.Trim(standard, "[]")}
	if standard == "-" || standard == "null" {
		values[0] = ""
	}
	least := "-1"
	if m := regexp.MustCompile(`^\[(-?\d+),\.\.\.`).FindStringSubmatch(valid); m != nil {
		least = m[1]
	} else if kind == "STRING" && strings.HasPrefix(valid, "[") {
		values = append(values, strings.Split(strings.Trim(valid, "[]"), ",")...)
	}
	switch kind {
	case "INT":
		values = append(values, least, "1", "+2000 ", "209715200", "2147483647")
	case "LONG":
		values = append(values, least, "1", "+2000 ", "9223372036854775807")
	case "BOOLEAN":
		values = append(values, "tRUE", "False ")
	}
	return values
}

func TestEveryValueThatFlumesClientAcceptsMakesAClient(t *testing.T) {
	text, err := os.ReadFile("testdata/java-2.7.2.tsv")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range strings.Split(strings.Trim(string(text), "\n"), "\n")[1:] {
		f := strings.Split(line, "\t")
		side, name := clientprops.Side(f[0]), f[1]
		if name == "bootstrap.servers" {
			continue
		}
		for _, value := range javaValues(f[2], f[3], f[4]) {
			c, err := component(side, "acks=all", name+"="+value)
			if err == nil {
				err = build(side, c)
			}
			if err != nil {
				t.Errorf("%s %s=%q: %v", side, name, value, err)
			} else if all := strings.Join(c.Remarks, "\n"); strings.Contains(all, "is not a Kafka") {
				t.Errorf("%s %s: %s", side, name, all)
			}
		}
	}
}

func build(side clientprops.Side, c *clientprops.Client) error {
	if side == clientprops.Consumer {
		return kgo.ValidateOpts(append(c.Options, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"))...)
	}
	w, err := c.Writer()
	if err == nil {
		w.Close()
	}
	return err
}

func TestAClampedValueGetsAWarning(t *testing.T) {
	for setting, want := range map[string]string{
		"connections.max.idle.ms=-1":  "900000 is used",
		"fetch.max.wait.ms=0":         "10 is used",
		"heartbeat.interval.ms=15000": "3333 is used",
	} {
		c, err := component(clientprops.Consumer, setting)
		if err != nil || len(c.Remarks) != 1 || !strings.Contains(c.Remarks[0], want) {
			t.Errorf("%s: %v, remarks %q, want %q", setting, err, c.Remarks, want)
		}
	}
}

func TestServersAreSpelledAsInJava(t *testing.T) {
	c, err := component(clientprops.Consumer, "bootstrap.servers=PLAINTEXT://a:1, SASL_SSL://b.c:2,[::1]:3,::1:4,")
	if want := "a:1 b.c:2 [::1]:3 [::1]:4"; err != nil || strings.Join(c.Servers, " ") != want {
		t.Errorf("%v, %v; want %s", c.Servers, err, want)
	}
	for _, servers := range []string{"a", "a:port", "a:99999", "a:1 b:2", ","} {
		if _, err := component(clientprops.Consumer, "bootstrap.servers="+servers); err == nil {
			t.Errorf("%q is accepted", servers)
		}
	}
}

func TestComponentsHaveTheDefaultsOfFlumesClient(t *testing.T) {
	client := func(side clientprops.Side) *kgo.Client {
		c, err := component(side)
		if err != nil || len(c.Remarks) > 0 {
			t.Fatal(err, c.Remarks)
		}
		cl, err := kgo.NewClient(c.Options...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cl.Close)
		return cl
	}
	consumer, producer := client(clientprops.Consumer), client(clientprops.Producer)
	for name, c := range map[string]struct{ got, want any }{
		"session.timeout.ms":   {consumer.OptValue(kgo.SessionTimeout), 10 * time.Second},
		"max.poll.interval.ms": {consumer.OptValue(kgo.RebalanceTimeout), 5 * time.Minute},
		"fetch.max.wait.ms":    {consumer.OptValue(kgo.FetchMaxWait), 500 * time.Millisecond},
		"first assignor":       {consumer.OptValue(kgo.Balancers).([]kgo.GroupBalancer)[0].ProtocolName(), "range"},
		"request.timeout.ms":   {producer.OptValue(kgo.RequestTimeoutOverhead), 30 * time.Second},
		"compression.type":     {producer.OptValue(kgo.ProducerBatchCompression).([]kgo.CompressionCodec)[0], kgo.NoCompression()},
		"idempotence is on":    {producer.OptValue(kgo.DisableIdempotentWrite), false},
	} {
		if c.got != c.want {
			t.Errorf("%s: %v, want %v", name, c.got, c.want)
		}
	}
}

func TestAWriterGoesOnWithARecreatedTopic(t *testing.T) {
	tier.Medium(t)
	for _, settings := range []string{"acks = all", "acks = 1", "acks = 0"} {
		b := newBroker(t)
		w := b.writer(settings)
		for range 3 {
			if failed := w.Write(t.Context(), records(1, 1)); len(failed) > 0 {
				t.Fatalf("%s: %v", settings, failed)
			}
			poll := time.Tick(time.Millisecond)
			for deadline := time.Now().Add(time.Minute); b.fake.PartitionInfo("t", 0).HighWatermark < 2 && time.Now().Before(deadline); {
				<-poll // acks = 0 does not wait
			}
			b.wants(0, 1)
			if err := errors.Join(b.fake.DeleteTopic("t"), b.fake.CreateTopic("t", 1, nil)); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestMaxRequestSizeBoundsARecordAsInJava(t *testing.T) {
	b := newBroker(t)
	batch := records(9_800, 10_000)
	failed := b.writer("max.request.size = 10000").Write(t.Context(), batch)
	if len(failed) != 1 || !errors.Is(failed[batch[1]], kerr.MessageTooLarge) {
		t.Errorf("failed: %v, want only the second record", failed)
	}
	b.wants(0)
}

func TestMaxBlockBoundsTheWaitForACluster(t *testing.T) {
	b := newBroker(t)
	w := b.writer("max.block.ms = 100")
	b.fake.Close()
	batch := records(1)
	if err := w.Write(t.Context(), batch)[batch[0]]; err == nil || !strings.Contains(err.Error(), "max.block.ms") {
		t.Errorf("%v, want an error that names max.block.ms", err)
	}
}
