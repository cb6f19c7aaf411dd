package inventory

import "strings"

// Role is what a topic holds, which decides how it is copied.
type Role int

// The roles. A copy of the cluster has all but Records whatever its filters say.
const (
	// Records is a topic of users.
	Records Role = iota
	// Events is the topic of a log channel. Its group has the same name.
	Events
	// Schemas must be at least as new as the records that are copied with them.
	Schemas
	// Positions, like group offsets, must be no newer than the records that are copied with them.
	Positions
	// Internal is copied by its content, as items or through its coordinators.
	Internal
)

// ownTopics are the topics that sluice itself keeps state in. A name that ends in a dot is a prefix.
var ownTopics = map[string]Role{
	"__cluster_metadata":    Internal,
	"__consumer_offsets":    Internal,
	"__transaction_state":   Internal,
	"__share_group_state":   Internal,
	"__remote_log_metadata": Internal, // Kafka's
	"_schemas":              Schemas,
}

// TopicPrefix begins the names of topics with one role. Only this package can make one.
type TopicPrefix struct{ text string }

func (p TopicPrefix) String() string { return p.text }

// The prefixes of the topics that channels have to themselves.
var (
	PositionTopics = declarePrefix("sluice.state.", Positions)
	EventTopics    = declarePrefix("sluice.channel.", Events)
)

func declarePrefix(text string, role Role) TopicPrefix {
	ownTopics[text] = role
	return TopicPrefix{text}
}

// RoleOf returns the role of a topic.
func RoleOf(topic string) Role {
	for name, role := range ownTopics {
		if topic == name || strings.HasSuffix(name, ".") && strings.HasPrefix(topic, name) {
			return role
		}
	}
	return Records
}
