package kafka

import (
	"encoding/json"
	"maps"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

const sendTime = 1_800_000_000_000

func routeOf(t *testing.T, settings map[string]string) *kafkaRoute {
	t.Helper()
	all := map[string]string{"kafka.bootstrap.servers": "localhost:9092"}
	maps.Copy(all, settings)
	route, err := newKafkaRoute(topologies.SettingsOf(kinds.Sink, "kafka", all))
	if err != nil {
		t.Fatal(err)
	}
	route.sendTime = sendTime
	return route
}

// eventOf is r as a kafka source emits it, which copies the record's header "mail" to the event header "to".
func eventOf(r *kgo.Record) *record.Slab {
	slab := record.NewSlab(0)
	slab.Append(r.Value)
	slab.SetHeader(0, "topic", []byte("in"))
	if r.Key != nil {
		slab.SetHeader(0, "key", r.Key)
	}
	for _, h := range r.Headers {
		if h.Key == "mail" {
			slab.SetHeader(0, "to", h.Value)
		}
	}
	carrier := recordfield.Carrier{TopicHeader: "topic", Aliases: map[string][]string{"mail": {"to"}}}
	carrier.Carry(slab, 0, r, recordfield.Needs{Tombstones: true, Relay: true})
	return slab
}

func written(t *testing.T, route *kafkaRoute, event *record.Slab) *kgo.Record {
	t.Helper()
	r, err := route.record(event, 0)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestARecordIsWrittenAsItWasReadWhateverHeldIt(t *testing.T) {
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	ways := map[string]func(*record.Slab) *record.Slab{
		"a memory channel": func(s *record.Slab) *record.Slab { return s },
		"a file channel": func(s *record.Slab) *record.Slab {
			stored, err := s.Encode(nil, record.None)
			must(err)
			s, err = record.Decode(stored)
			must(err)
			return s
		},
		"a log channel": func(s *record.Slab) *record.Slab {
			read := record.NewSlab(0)
			_, err := read.AddFlumeEvent(s.AppendFlumeEvent(nil, 0))
			must(err)
			return read
		},
		"a dead letter": func(s *record.Slab) *record.Slab {
			letter := deadletter.New(deadletter.Origin{Sink: "k"}, s, 0, "size", "too large")
			var stored deadletter.Letter
			must(json.Unmarshal(letter.Line(), &stored))
			return deadletter.Batch([]deadletter.Letter{stored})
		},
	}
	binary := []byte{0, 0xff, 0xfe}
	headers := []kgo.RecordHeader{
		{Key: "z", Value: binary}, {Key: "null"}, {Key: "z", Value: []byte{}}, {Key: "", Value: []byte("nameless")},
		{Key: "mail", Value: []byte("1")}, {Key: "mail", Value: []byte("2")}, {Key: "key", Value: []byte("own")}, {Key: "topic", Value: []byte("own")},
		{Key: "a.b", Value: []byte("1")}, {Key: "sluice.record.tombstone", Value: []byte("true")}, {Key: "last", Value: []byte("1")},
	}
	route := routeOf(t, map[string]string{"kafka.topic": "out"})
	for name, way := range ways {
		for _, want := range []kgo.Record{{Key: binary}, {Key: []byte{}, Value: []byte{}, Headers: headers}, {Value: binary}} {
			want.Topic, want.Partition, want.Timestamp = "out", anyPartition, time.UnixMilli(1234)
			if got := written(t, route, way(eventOf(&want))); !reflect.DeepEqual(got, &want) {
				t.Errorf("after %s the record is\n%#v, want\n%#v", name, got, &want)
			}
		}
	}
}

func TestOnlyATopicHeaderThatSomebodyChoseOverridesTheTopic(t *testing.T) {
	for name, c := range map[string]struct {
		settings     map[string]string
		header, want string
	}{
		"the source's header":  {map[string]string{"kafka.topic": "out"}, "in", "out"},
		"an interceptor's":     {map[string]string{"kafka.topic": "out"}, "routed", "routed"},
		"an explicit override": {map[string]string{"kafka.topic": "out", "allowTopicOverride": "true"}, "in", "in"},
		"a mirror":             {nil, "in", "in"},
		"an escape":            {map[string]string{"kafka.topic": "copy-%{topic}"}, "in", "copy-in"},
	} {
		event := eventOf(&kgo.Record{})
		event.SetHeader(0, "topic", []byte(c.header))
		if got := written(t, routeOf(t, c.settings), event).Topic; got != c.want {
			t.Errorf("%s: the topic is %s, want %s", name, got, c.want)
		}
	}
}

func TestAHeaderThatTheSettingsNameIsWrittenOnceAndAsInterceptorsLeftIt(t *testing.T) {
	event := eventOf(&kgo.Record{Headers: []kgo.RecordHeader{{Key: "mail", Value: []byte("ann@example.org")}, {Key: "dc", Value: []byte("a")}}})
	event.SetHeader(0, "to", []byte("***"))
	event.SetHeader(0, "site", []byte("b"))
	route := routeOf(t, map[string]string{"kafka.topic": "out", "header.to": "mail", "header.site": "dc"})
	want := []kgo.RecordHeader{{Key: "mail", Value: []byte("***")}, {Key: "dc", Value: []byte("b")}}
	if got := written(t, route, event).Headers; !reflect.DeepEqual(got, want) {
		t.Errorf("the headers are %s, want %s", got, want)
	}
}

func TestAnEventThatWasNoRecordGetsNoHeadersAndTheTimeOfSending(t *testing.T) {
	event := record.NewSlab(0)
	event.Append(nil)
	event.SetHeader(0, "timestamp", []byte("1234"))
	if r := written(t, routeOf(t, nil), event); r.Value == nil || r.Headers != nil || r.Timestamp.UnixMilli() != sendTime {
		t.Errorf("the record is %#v, want an empty value at the time of sending", r)
	}
}

func TestAFlumeEventInAValueHasNoMarks(t *testing.T) {
	route := routeOf(t, map[string]string{"useFlumeEventFormat": "true"})
	r := written(t, route, eventOf(&kgo.Record{Value: []byte("v"), Headers: []kgo.RecordHeader{{Key: "h"}}}))
	if want := "\x02\x0atopic\x04in\x00\x02v"; string(r.Value) != want {
		t.Errorf("the value is %q, want %q", r.Value, want)
	}
}

func TestRestoringHeadersAllocatesNothing(t *testing.T) {
	event := eventOf(&kgo.Record{Timestamp: time.UnixMilli(sendTime), Headers: []kgo.RecordHeader{{Key: "mail", Value: []byte("1")}, {Key: "null"}}})
	route := routeOf(t, map[string]string{"kafka.topic": "out"})
	var headers []record.RecordHeader
	var e kafkaEvent
	allocs := testing.AllocsPerRun(10, func() {
		if err := route.event(event, 0, &e); err != nil {
			t.Error(err)
		}
		headers = route.recordHeaders(headers, event, 0)
	})
	if allocs > 0 {
		t.Errorf("an event costs %v allocations", allocs)
	}
}
