package transport

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/internal/tunnel"
)

// The messages that cross between nodes, each with its number. The owner of a
// package that is asked adds the lines of its protocol.go:
//
//	  1 -  99  transport
//	100 - 199  controller
//	200 - 299  broker
//	300 - 399  agent
//	400 - 499  partition
//	500 - 599  tunnel
//
// A number is never used again. packed is for a type that writes and reads
// itself (AppendBinary, UnmarshalBinary), plain for one that goes as JSON, which
// is good for what is asked seldom. A field may be added to a message when the
// zero value means what was so before.
var wire = []codec{
	plain[actor.DeadLetterResponse](1),
	plain[actor.PoisonPill](2),
	packed[watch](10),
	packed[unwatch](11),
	packed[terminated](12),
	packed[stop](13),

	plain[controller.CreateTopics](100),
	plain[controller.DeleteTopics](101),
	plain[controller.CreatePartitions](102),
	plain[controller.MoveReplicas](103),
	plain[controller.AlterConfigs](104),
	plain[controller.AlterQuotas](105),
	plain[controller.UpdateFeatures](106),
	plain[controller.AllocateProducers](107),
	plain[controller.RegisterBroker](108),
	plain[controller.Join](109),
	plain[controller.Drain](110),
	plain[controller.ReplicasSettled](111),
	plain[controller.ScaleReplicas](112),
	plain[controller.Balance](113),
	plain[controller.PartitionSealed](115),
	plain[controller.PartitionsRead](116),
	plain[controller.DeployTopology](117),
	plain[controller.AgentReleased](118),
	plain[controller.ScaleSink](119),
	plain[controller.BrokerAlive](120),
	plain[controller.BrokerLeased](121),
	plain[controller.Changed](122),
	plain[controller.Joined](123),
	plain[controller.AlterACLs](130),
	plain[controller.AlterUsers](131),
	plain[controller.AlterObjects](132),
	plain[controller.AlterLineage](133),
	plain[controller.PutItems](134),
	plain[controller.MeasureDisk](140),
	plain[controller.DiskUsage](141),

	packed[broker.Append](200),
	packed[broker.Appended](201),
	packed[broker.Fed](202),
	packed[broker.FedTo](203),
	packed[broker.AddToTxn](204),
	packed[broker.AddedToTxn](205),
	packed[broker.Coordinate](206),
	packed[broker.Coordinated](207),
	packed[broker.Ends](208),
	packed[broker.EndsAt](209),
	packed[broker.Elect](210),
	packed[broker.Elected](211),
	packed[broker.LeaderNews](212),
	packed[broker.WantNews](213),
	packed[broker.ForgetShare](214),
	packed[broker.Quorum](215),
	packed[broker.QuorumIs](216),
	plain[broker.AskLogs](220),
	plain[broker.LogsAre](221),
	plain[broker.AskChannels](222),
	plain[broker.ChannelsAre](223),
	plain[broker.DiskReport](230),
	plain[broker.HealthReport](240),

	packed[tunnel.Segment](500),
}

// codec makes bytes of the messages of one type, and messages of bytes.
type codec struct {
	number uint16
	of     reflect.Type
	append func(b []byte, msg any) ([]byte, error) // msg is of the type, or a pointer to it
	read   func(b []byte, pointer bool) (any, error)
}

func packed[T any, P interface {
	*T
	encoding.BinaryAppender
	encoding.BinaryUnmarshaler
}](number uint16) codec {
	return codec{number, reflect.TypeFor[T](),
		func(b []byte, msg any) ([]byte, error) {
			if p, ok := msg.(*T); ok {
				return P(p).AppendBinary(b)
			}
			v := msg.(T)
			return P(&v).AppendBinary(b)
		},
		func(b []byte, pointer bool) (any, error) {
			v := new(T)
			if err := P(v).UnmarshalBinary(b); err != nil {
				return nil, err
			}
			return valueOrPointer(v, pointer), nil
		}}
}

func plain[T any](number uint16) codec {
	return codec{number, reflect.TypeFor[T](),
		func(b []byte, msg any) ([]byte, error) {
			text, err := json.Marshal(msg)
			return append(b, text...), err
		},
		func(b []byte, pointer bool) (any, error) {
			v := new(T)
			if err := json.Unmarshal(b, v); err != nil {
				return nil, err
			}
			return valueOrPointer(v, pointer), nil
		}}
}

func valueOrPointer[T any](v *T, pointer bool) any {
	if pointer {
		return v
	}
	return *v
}

// codecs finds a codec by number and by type.
type codecs struct {
	byNumber map[uint16]*codec
	byType   map[reflect.Type]*codec
}

func newCodecs(table []codec) *codecs {
	c := &codecs{map[uint16]*codec{}, map[reflect.Type]*codec{}}
	for i := range table {
		m := &table[i]
		c.byNumber[m.number], c.byType[m.of] = m, m
	}
	return c
}

// seal appends msg with its envelope to b.
func (c *codecs) seal(b []byte, to, from string, system bool, msg any) ([]byte, error) {
	e := envelope{to: to, from: from, system: system}
	t := reflect.TypeOf(msg)
	if t == nil {
		return b, fmt.Errorf("message type %T has no wire number and cannot be sent to another node", msg)
	}
	if e.pointer = t.Kind() == reflect.Pointer; e.pointer {
		t = t.Elem()
	}
	m := c.byType[t]
	if m == nil {
		return b, fmt.Errorf("message type %T has no wire number and cannot be sent to another node", msg)
	}
	e.number = m.number
	return m.append(e.appendHead(b), msg)
}

// open reads an envelope and its message.
func (c *codecs) open(b []byte) (envelope, any, error) {
	e, err := readEnvelope(b)
	if err != nil {
		return e, nil, err
	}
	m := c.byNumber[e.number]
	if m == nil {
		return e, nil, fmt.Errorf("unknown message number %d; finish the rolling upgrade", e.number)
	}
	msg, err := m.read(e.body, e.pointer)
	if err != nil {
		return e, nil, fmt.Errorf("message %d: %w", e.number, err)
	}
	return e, msg, nil
}

// What protoactor's system messages are on the wire. The other side of a watch
// is the envelope's receiver.
type (
	watch      struct{ watcher string }
	unwatch    struct{ watcher string }
	terminated struct {
		who string
		why actor.TerminatedReason
	}
	stop struct{}
)

func (w *watch) AppendBinary(b []byte) ([]byte, error)   { return append(b, w.watcher...), nil }
func (w *watch) UnmarshalBinary(b []byte) error          { return idInto(&w.watcher, b) }
func (w *unwatch) AppendBinary(b []byte) ([]byte, error) { return append(b, w.watcher...), nil }
func (w *unwatch) UnmarshalBinary(b []byte) error        { return idInto(&w.watcher, b) }
func (t *terminated) AppendBinary(b []byte) ([]byte, error) {
	return append(append(b, byte(t.why)), t.who...), nil
}

func (t *terminated) UnmarshalBinary(b []byte) error {
	if len(b) < 1 {
		return errEnvelope
	}
	t.why = actor.TerminatedReason(b[0])
	return idInto(&t.who, b[1:])
}
func (*stop) AppendBinary(b []byte) ([]byte, error) { return b, nil }
func (*stop) UnmarshalBinary(b []byte) error {
	if len(b) > 0 {
		return errEnvelope
	}
	return nil
}

func idInto(id *string, b []byte) error {
	if len(b) == 0 || len(b) > idMax {
		return errEnvelope
	}
	*id = string(b)
	return nil
}
