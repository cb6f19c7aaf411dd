package controller

import (
	"encoding/json"
	"maps"
	"math"

	"github.com/sluicehq/sluice/internal/linkapi"
)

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
	o.Value = mustJSON(fields)
	o.Version = o.Version%math.MaxInt64 + 1
	m.putObject(o)
}
