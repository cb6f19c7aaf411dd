package group

import (
	"cmp"
	"maps"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/group/internal/streams"
	"github.com/sluicehq/sluice/internal/kafka/nullable"
)

// streamsMetadataMax bounds the bytes of a member's ids, endpoint and tags.
const streamsMetadataMax = 32 << 10

// streamsMember is a stream thread. Its exported fields are its record in the log.
type streamsMember struct {
	id string
	streamsMetadata
	streams.Progress
	Target streams.Assignment `json:"target,omitempty"`
	Left   int64              `json:"left,omitempty"` // see consumerMember.Left

	offsets, endOffsets streams.Offsets
	answered            bool // by this coordinator; the last response of the one before may be lost
}

// streamsMetadata is what a member says of itself.
type streamsMetadata struct {
	Instance      *string           `json:"instance,omitempty"`
	Rack          *string           `json:"rack,omitempty"`
	ClientID      string            `json:"client"`
	ClientHost    string            `json:"host"`
	Rebalance     int32             `json:"rebalance"` // ms
	TopologyEpoch int32             `json:"topology,omitempty"`
	Process       string            `json:"process"`
	Endpoint      *streamsEndpoint  `json:"endpoint,omitempty"`
	Tags          map[string]string `json:"tags,omitempty"`
}

// streamsEndpoint is where a process serves interactive queries.
type streamsEndpoint struct {
	Host string `json:"host"`
	Port uint16 `json:"port"`
}

// with returns d after a heartbeat, which leaves out what has not changed.
func (d streamsMetadata) with(client Client, b *kmsg.StreamsGroupHeartbeatRequest) streamsMetadata {
	d.ClientID, d.ClientHost = client.ID, client.Host
	d.Instance = cmp.Or(b.InstanceID, d.Instance)
	d.Rack = cmp.Or(b.RackID, d.Rack)
	d.Process = cmp.Or(nullable.OrEmpty(b.ProcessID), d.Process)
	if b.RebalanceTimeoutMillis != -1 {
		d.Rebalance = b.RebalanceTimeoutMillis
	}
	if b.Topology != nil { // it joins
		d.TopologyEpoch = b.Topology.Epoch
		d.Endpoint = nil
	}
	if b.UserEndpoint != nil {
		d.Endpoint = &streamsEndpoint{b.UserEndpoint.Host, b.UserEndpoint.Port}
	}
	if b.ClientTags != nil {
		d.Tags = tagMap(b.ClientTags)
	}
	return d
}

// tagMap is nil without tags, as it is after a replay.
func tagMap(list []kmsg.StreamsGroupHeartbeatRequestClientTag) map[string]string {
	if len(list) == 0 {
		return nil
	}
	tags := map[string]string{}
	for _, tag := range list {
		tags[tag.Key] = tag.Value
	}
	return tags
}

// samePlacement reports whether a member can go from d to other without a rebalance.
func (d streamsMetadata) samePlacement(other streamsMetadata) bool {
	return d.Process == other.Process && d.TopologyEpoch == other.TopologyEpoch && nullable.OrEmpty(d.Rack) == nullable.OrEmpty(other.Rack) && maps.Equal(d.Tags, other.Tags)
}
