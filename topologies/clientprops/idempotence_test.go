package clientprops_test

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func optionOf(t *testing.T, c *clientprops.Client, err error, option any) any {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	client, err := kgo.NewClient(c.Options...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	return client.OptValue(option)
}

func TestTheDefaultOfIdempotenceYieldsToSettingsThatExcludeIt(t *testing.T) {
	for setting, off := range map[string]bool{
		"acks=all": false, "max.in.flight.requests.per.connection=5": false,
		"acks=1": true, "acks=0": true, "retries=0": true, "max.in.flight.requests.per.connection=6": true, "enable.idempotence=false": true,
	} {
		c, err := component(clientprops.Producer, setting)
		if got := optionOf(t, c, err, kgo.DisableIdempotentWrite); got != off {
			t.Errorf("%s: idempotence is off: %v, want %v", setting, got, off)
		}
	}
}

func TestOnlyCompatHasFlumesUnsafeDefaults(t *testing.T) {
	for compat, isolation := range map[bool]int8{false: 1, true: 0} {
		s := topologies.SettingsOf(kinds.Channel, "kafka", nil).WithCompat(compat)
		c, err := clientprops.Of(clientprops.Producer, s, "kafka.producer.")
		if got := optionOf(t, c, err, kgo.DisableIdempotentWrite); got != compat {
			t.Errorf("compat %v: idempotence is off: %v", compat, got)
		}
		c, err = clientprops.Of(clientprops.Consumer, s, "kafka.consumer.")
		if got := optionOf(t, c, err, kgo.FetchIsolationLevel); got != isolation {
			t.Errorf("compat %v: the isolation level is %v, want %d", compat, got, isolation)
		}
	}
}

func TestAClusterThatRefusesIdempotenceStopsOnlyAWriterThatAskedForIt(t *testing.T) {
	for text, want := range map[string]error{"": nil, "enable.idempotence = true": kerr.ClusterAuthorizationFailed} {
		b := newBroker(t)
		refusal := b.fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.InitProducerID}, Err: kerr.ClusterAuthorizationFailed, Count: -1})
		w := b.writer(text)
		write := func() error {
			r := &kgo.Record{Topic: "t", Value: []byte("v")}
			return w.Write(t.Context(), []*kgo.Record{r})[r]
		}
		if err := write(); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", text, err, want)
		}
		refusal.Remove()
		if err := write(); err != nil {
			t.Errorf("%q: once the cluster allows it: %v", text, err)
		}
	}
}
