//go:build long

package kafkatools

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
)

// Scripts that call kafka-topics.sh or flume-ng go on through links.
func TestTheNameOfALinkIsItsCommand(t *testing.T) {
	for _, c := range []struct {
		name string
		args string
		want string
	}{
		{"/usr/bin/kafka-topics.sh", "--list", "kafka-topics --list"},
		{"kafka-console-consumer", "--topic t", "kafka-console-consumer --topic t"},
		{"/opt/flume/bin/flume-ng", "agent -n a1 -f x.conf", "agent -n a1 -f x.conf"},
		{"flume-ng", "help", "agent --help"},
		{"flume-ng", "version", "version"},
		{"/tmp/sluice", "topic list", "topic list"},
	} {
		got := strings.Join(CalledAs(c.name, strings.Fields(c.args)), " ")
		if got != c.want {
			t.Errorf("%s %s: %q, want %q", c.name, c.args, got, c.want)
		}
	}
}

func TestConfigsAreSplitOutsideOfBrackets(t *testing.T) {
	got := splitConfigs("retention.ms= 1, cleanup.policy = [compact,delete],x=")
	want := []string{"retention.ms= 1", "cleanup.policy = [compact,delete]", "x="}
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%q, want %q", got, want)
	}
	m, err := kafkaclient.Pairs("add-config", got)
	if err != nil || *m["retention.ms"] != "1" || *m["cleanup.policy"] != "compact,delete" || *m["x"] != "" {
		t.Fatalf("%v %v", m, err)
	}
}

func TestDurationsAreReadAsJavaWritesThem(t *testing.T) {
	for s, want := range map[string]time.Duration{"PT1H30M": 90 * time.Minute, "P1D": 24 * time.Hour, "P1DT2S": 24*time.Hour + 2*time.Second, "pt0.5s": time.Second / 2} {
		if got, err := isoDuration(s); err != nil || got != want {
			t.Errorf("%s: %v %v, want %v", s, got, err, want)
		}
	}
	for _, s := range []string{"", "P", "1h", "P1H", "PTx"} {
		if got, err := isoDuration(s); err == nil {
			t.Errorf("%q is taken for %v", s, got)
		}
	}
}

// The line reader has the rules of Kafka's own.
func TestALineBecomesARecordAsInKafka(t *testing.T) {
	f, err := readerFormat(propertiesOf(t, t.Output(), "parse.key=true", "parse.headers=true", `headers.delimiter=\t`, "key.separator=:", "null.marker=NULL"))
	if err != nil {
		t.Fatal(err)
	}
	r, err := f.Record([]byte("a:1,b:2\tkey:NULL"), 1)
	if err != nil || len(r.Headers) != 2 || r.Headers[1].Key != "b" || string(r.Headers[1].Value) != "2" || string(r.Key) != "key" || r.Value != nil {
		t.Fatalf("%+v %v", r, err)
	}
	if _, err := f.Record([]byte("a:1\tno key"), 7); err == nil || !strings.Contains(err.Error(), "line 7") {
		t.Fatalf("a line without a key: %v", err)
	}
	if _, err := readerFormat(propertiesOf(t, t.Output(), "parse.kye=true")); err == nil {
		t.Fatal("a property that does not exist is taken")
	}
}
