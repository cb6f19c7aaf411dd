package controller

import (
	"strconv"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/persistence/record"
)

// requestOf reads a command of a scenario.
func requestOf(t *testing.T, verb string, list []string) any {
	t.Helper()
	check := false
	if len(list) > 0 && list[0] == "check" {
		check, list = true, list[1:]
	}
	if len(list) > 0 && list[len(list)-1] == "!lost" {
		list = list[:len(list)-1]
	}
	switch verb {
	case "create":
		q := CreateTopics{ValidateOnly: check}
		for _, w := range parts(list) {
			q.Topics = append(q.Topics, newTopic(w))
		}
		return q
	case "delete":
		q := DeleteTopics{}
		for _, w := range parts(list) {
			q.Topics = append(q.Topics, topicRef(t, w))
		}
		return q
	case "grow":
		q := CreatePartitions{ValidateOnly: check}
		for _, w := range parts(list) {
			m := MorePartitions{Name: name(w), Count: int32(w.number("to", 0))}
			if r, ok := w.values["replicas"]; ok {
				m.Replicas = lists(r)
			}
			q.Topics = append(q.Topics, m)
		}
		return q
	case "move":
		q := MoveReplicas{}
		for _, w := range parts(list) {
			p := Placement{Topic: name(w), Index: int32(w.number("partition", 0)), AllVoters: w.has("all-voters")}
			if r, ok := w.values["replicas"]; ok {
				p.Replicas = lists(r)[0]
			}
			q.Partitions = append(q.Partitions, p)
		}
		return q
	case "alter", "replace":
		q := AlterConfigs{ValidateOnly: check}
		for _, part := range cut(list) {
			q.Resources = append(q.Resources, alteration(part, verb == "replace"))
		}
		return q
	case "quota":
		q := AlterQuotas{ValidateOnly: check}
		for _, w := range parts(list) {
			q.Quotas = append(q.Quotas, quotaAlteration(w))
		}
		return q
	case "features":
		q := UpdateFeatures{ValidateOnly: check}
		for _, part := range cut(list) {
			w := parse(part)
			for name, v := range w.values {
				level, _ := strconv.Atoi(v)
				q.Features = append(q.Features, FeatureLevel{name, int16(level), w.has("down")})
			}
		}
		return q
	case "version":
		return AlterObjects{Changes: []ObjectChange{{Kind: versionKind, Name: versionName, Value: []byte(list[0])}}, Version: 1}
	case "ids":
		return AllocateProducers{}
	default:
		return nodesRequestOf(t, verb, list)
	}
}

// nodesRequestOf reads a command that concerns nodes, or what runs on them.
func nodesRequestOf(t *testing.T, verb string, list []string) any {
	t.Helper()
	w := parse(list)
	switch verb {
	case "broker":
		return RegisterBroker{Release: release.Number(w.number("release", 0)), Broker: Broker{
			Node: int32(w.number("node", 1)), Host: w.values["host"], Port: int32(w.number("port", 9092)), Rack: w.values["rack"],
			Store: w.values["store"], Incarnation: uint64(w.number("incarnation", 0)), Sequence: uint64(w.number("sequence", 0)),
		}}
	case "drain":
		return Drain{Node: int32(w.number("node", 1)), Remove: w.has("remove"), Abandon: w.has("abandon"), Off: w.has("off")}
	case "settled":
		s := Settled{Index: int32(w.number("partition", 0)), Replicas: lists(w.values["replicas"])[0], At: record.Offset(w.number("at", 0))}
		s.Topic = topicRef(t, w).ID
		return ReplicasSettled{[]Settled{s}}
	case "scale":
		return ScaleReplicas{[]ReplicaCount{{name(w), int16(w.number("replicas", 0))}}}
	case "balance":
		return Balance{w.has("check")}
	case "sealed":
		return PartitionSealed{topicRef(t, w).ID, int32(w.number("generation", 0)), int32(w.number("partition", 0)), record.Offset(w.number("at", -1))}
	case "read":
		return PartitionsRead{topicRef(t, w).ID}
	case "deploy":
		q := DeployTopology{Deployment: Deployment{Name: name(w), Text: w.values["text"]}, Rollback: w.number("back", 0)}
		for a := range strings.SplitSeq(w.values["agents"], ";") {
			if a != "" {
				q.Agents = append(q.Agents, agentOf(a))
			}
		}
		return q
	case "released":
		return AgentReleased{name(w), w.values["agent"], int32(w.number("instance", 0)), int32(w.number("node", 0)), int64(w.number("held", 0))}
	case "sink":
		return ScaleSink{SinkID{w.values["agent"], name(w)}, int32(w.number("instances", 0))}
	}
	t.Fatalf("there is no command %q", verb)
	return nil
}

// agentOf reads "a1:node=2:instances=3:pinned:sinks=k1,k2".
func agentOf(text string) Agent {
	w := parse(strings.Split(text, ":"))
	a := Agent{Name: name(w), Node: int32(w.number("node", 0)), Every: w.has("every"), Instances: int32(w.number("instances", 0)), Pinned: w.has("pinned")}
	if sinks := w.values["sinks"]; sinks != "" {
		a.Sinks = strings.Split(sinks, ",")
	}
	return a
}

// name is the first word of a part that is no key=value; "”" is none.
func name(w words) string {
	if len(w.names) == 0 || w.names[0] == "''" {
		return ""
	}
	return w.names[0]
}

// cut is list without the commas between its parts.
func cut(list []string) [][]string {
	var out [][]string
	from := 0
	for i, w := range list {
		if w == "," {
			out = append(out, list[from:i])
			from = i + 1
		}
	}
	return append(out, list[from:])
}

func newTopic(w words) NewTopic {
	topic := NewTopic{Name: name(w), Partitions: -1, Factor: -1}
	for k, v := range w.values {
		n, _ := strconv.Atoi(v)
		switch k {
		case "partitions":
			topic.Partitions = int32(n)
		case "factor":
			topic.Factor = int16(n)
		case "replicas": // "0:1,2;1:2,1"
			topic.Replicas = map[int32][]int32{}
			for p := range strings.SplitSeq(v, ";") {
				index, nodes, _ := strings.Cut(p, ":")
				i, _ := strconv.Atoi(index)
				topic.Replicas[int32(i)] = lists(nodes)[0]
			}
		default:
			if topic.Configs == nil {
				topic.Configs = map[string]*string{}
			}
			topic.Configs[k] = value(v)
		}
	}
	return topic
}

// value is the text of a config; "nil" is none.
func value(v string) *string {
	if v == "nil" {
		return nil
	}
	return &v
}

func topicRef(t *testing.T, w words) TopicRef {
	ref := TopicRef{Name: name(w)}
	if id, ok := w.values["id"]; ok {
		if err := ref.ID.UnmarshalText([]byte(id)); err != nil {
			t.Fatal(err)
		}
	}
	return ref
}

// alteration reads "topic orders retention.ms=1000 cleanup.policy+=compact
// segment.ms-".
func alteration(list []string, full bool) Alteration {
	a := Alteration{Resource: Resource{Kind: ResourceKind(list[0])}, Full: full}
	if list[1] != "''" {
		a.Name = list[1]
	}
	for _, word := range list[2:] {
		k, v, ok := strings.Cut(word, "=")
		op := ConfigOp{Name: k, Value: value(v)}
		switch {
		case !ok:
			op.Name, op.Op, op.Value = strings.TrimSuffix(k, "-"), Delete, nil
		case strings.HasSuffix(k, "+"):
			op.Name, op.Op = strings.TrimSuffix(k, "+"), Add
		case strings.HasSuffix(k, "-"):
			op.Name, op.Op = strings.TrimSuffix(k, "-"), Remove
		}
		a.Ops = append(a.Ops, op)
	}
	return a
}

// quotaAlteration reads "user=alice client-id=* producer_byte_rate=100
// consumer_byte_rate=nil".
func quotaAlteration(w words) QuotaAlteration {
	q := QuotaAlteration{Values: map[string]*float64{}}
	for k, v := range w.values {
		switch k {
		case "user", "client-id", "ip", "group":
			q.Entity = append(q.Entity, QuotaEntity{Type: k, Name: strings.Trim(v, "*"), Default: v == "*"})
		default:
			q.Values[k] = nil
			if n, err := strconv.ParseFloat(v, 64); err == nil {
				q.Values[k] = &n
			}
		}
	}
	return q
}
