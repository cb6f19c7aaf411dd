package group

import (
	"cmp"
	"maps"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/group/internal/streams"
	"github.com/sluicehq/sluice/internal/kafka/nullable"
)

// streamsValue is the record of a streams group.
type streamsValue struct {
	Epoch       int32 `json:"epoch"`
	TargetEpoch int32 `json:"target"`

	// What Epoch stands for beside the members.
	Ready    bool    `json:"ready,omitempty"`
	Tasks    []int32 `json:"tasks,omitempty"` // by subtopology
	Standbys int     `json:"standbys,omitempty"`

	// EndpointEpoch grows when the partitions behind an endpoint change.
	EndpointEpoch int32 `json:"endpoints,omitempty"`
	// ShutdownBy is the member that has asked all to stop. It holds until the group is empty.
	ShutdownBy string `json:"shutdown,omitempty"`
	EmptySince int64  `json:"empty,omitempty"` // the wall time in ms when it last became empty
}

func (c *streamsGroup) write() {
	c.s.write(Record{ownKey(streamsKeyVersion, c.g.id), ownValue(c.streamsValue)})
}

func (c *streamsGroup) writeMember(m *streamsMember) {
	c.s.write(Record{ownKey(streamsMemberKeyVersion, c.g.id, m.id), ownValue(m)})
}

func (c *streamsGroup) setTopology(t streams.Topology) {
	encoded := ownValue(t)
	c.topology, c.topologyBytes = t, len(encoded)
	c.seen = -1
	c.s.write(Record{ownKey(streamsTopologyKeyVersion, c.g.id), encoded})
}

// tombstone deletes the records of a group without members.
func (c *streamsGroup) tombstone() {
	c.s.write(Record{Key: ownKey(streamsTopologyKeyVersion, c.g.id)}, Record{Key: ownKey(streamsKeyVersion, c.g.id)})
}

// asStreams makes g a streams group. After a compaction, any of its records may come first.
func (g *Group) asStreams() *streamsGroup {
	if g.streams == nil {
		g.classic, g.consumer, g.share = nil, nil, nil
		g.streams = newStreamsGroup(g)
	}
	return g.streams
}

func (s *State) replayStreams(key, value []byte) error {
	var id string
	if err := readOwnKey(key, &id); err != nil {
		return err
	}
	switch g := s.existing(id); {
	case value != nil:
		var v streamsValue
		if err := readOwnValue(value, &v); err != nil {
			return err
		}
		g.asStreams().streamsValue = v
	case g.streams != nil:
		g.becomeClassic()
	}
	return nil
}

func (s *State) replayStreamsTopology(key, value []byte) error {
	var id string
	if err := readOwnKey(key, &id); err != nil || value == nil { // the group's tombstone follows
		return err
	}
	var t streams.Topology
	if err := readOwnValue(value, &t); err != nil {
		return err
	}
	c := s.existing(id).asStreams()
	c.topology, c.topologyBytes = t, len(value)
	c.seen = -1
	return nil
}

func (s *State) replayStreamsMember(key, value []byte) error {
	var id, name string
	if err := readOwnKey(key, &id, &name); err != nil {
		return err
	}
	g := s.existing(id)
	if c := g.streams; c != nil && c.members[name] != nil {
		c.holders.Remove(c.members[name].Process, c.members[name].Progress)
		delete(c.members, name)
	}
	if value == nil {
		return nil
	}
	m := &streamsMember{id: name}
	if err := readOwnValue(value, m); err != nil {
		return err
	}
	g.asStreams().put(m)
	return nil
}

// loaded starts the timers of all members.
func (c *streamsGroup) loaded() {
	c.refresh()
	for _, m := range c.members {
		session := c.settings.session
		switch {
		case !c.fitsTopology(m):
			// A repair of the log has dropped the topology. The member brings it when it rejoins.
			c.holders.Remove(m.Process, m.Progress)
			m.Progress, m.Target = streams.Progress{}, nil
			session = 0
		case m.Epoch == leavingAWhile:
			session -= max(c.s.now-c.s.since(m.Left), 0)
		}
		c.s.after(max(session, 0), sessionTimer, c.g, m.id)
		c.awaitRevocation(m)
	}
}

func (c *streamsGroup) fitsTopology(m *streamsMember) bool {
	for _, tasks := range []streams.Assignment{m.Assigned, m.Target} {
		for task := range tasks {
			if int(task.Subtopology) >= len(c.topology.Subtopologies) {
				return false
			}
		}
	}
	return c.topologyBytes > 0
}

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
