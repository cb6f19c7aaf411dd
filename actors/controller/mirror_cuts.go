package controller

import (
	"encoding/json"
	"maps"
	"math"

	"github.com/sluicehq/sluice/internal/cluster/linkapi"
)

// recordShrink sets ShrunkTo in the mirror object of a promoted topic. Its copy back would otherwise
// skip the first records of later partitions with the removed numbers.
func (m *machine) recordShrink(topic TopicID, count int32) {
	o, _ := m.now().Object(linkapi.MirrorKind, topic.String())
	var fields map[string]json.RawMessage
	if json.Unmarshal(o.Value, &fields) != nil || fields["ends"] == nil || fields["standby"] != nil {
		return
	}
	var earlier int32
	if json.Unmarshal(fields["shrunkTo"], &earlier) == nil {
		count = min(count, earlier)
	}
	fields["shrunkTo"] = mustJSON(count)
	m.putFields(o, fields)
}

// dropCuts removes the linkapi.MirrorPolicy.Cuts of the partitions from count on, which are being
// deleted. They would hide the records of later partitions with those numbers.
func (m *machine) dropCuts(topic TopicID, count int32) {
	o, _ := m.now().Object(linkapi.MirrorKind, topic.String())
	var fields map[string]json.RawMessage
	var cuts map[int32]json.RawMessage
	if json.Unmarshal(o.Value, &fields) != nil || json.Unmarshal(fields["cuts"], &cuts) != nil {
		return
	}
	maps.DeleteFunc(cuts, func(index int32, _ json.RawMessage) bool { return index >= count })
	fields["cuts"] = mustJSON(cuts)
	m.putFields(o, fields)
}

func (m *machine) putFields(o Object, fields map[string]json.RawMessage) {
	o.Value = mustJSON(fields)
	o.Version = o.Version%math.MaxInt64 + 1
	m.putObject(o)
}
