package kinds

// Ability is a set of facts about a kind. Code outside the kind's own package asks for
// these, and not for its name.
type Ability uint32

// The abilities of sources, channels and sinks.
const (
	// Pushed sources are sent events that they cannot read again.
	Pushed Ability = 1 << iota
	// AtomicPuts sources answer or retry a request as a whole, so none may be stored in part.
	AtomicPuts
	// SetsTimestamp sources give events a timestamp header, or pass on that of the sender.
	SetsTimestamp

	// InMemory channels lose their content with the process.
	InMemory
	// PinsAgent channels keep their content on one node, where their agent then stays.
	PinsAgent
	// NeedsBroker channels are topics of the cluster that runs the agent.
	NeedsBroker

	// Local sinks have no remote destination to verify.
	Local
	// NeedsHadoop sinks write to hdfs.path, whose meaning depends on Hadoop's configuration.
	NeedsHadoop
	// StagesLocally sinks may hold committed events on their node until a file is complete.
	StagesLocally
	// HasPath sinks deliver each event to a file or URL that a test can match.
	HasPath
	// WrapsBody sinks deliver the body inside a document.
	WrapsBody
	// Discards sinks keep nothing.
	Discards

	// ExactlyOnce channels and sinks repeat no event after a crash, if their partner has it too.
	ExactlyOnce
	// KafkaClient components take the properties of Kafka's Java clients.
	KafkaClient

	// Listens sources have a port for senders, which stays open while a stopping node drains its sinks.
	Listens
	// ListsFiles sources report the files that they read, and how much of them is unread.
	ListsFiles

	// NeedsTopic sinks work only behind a topic channel, and tell a record's fields from its headers.
	NeedsTopic
)

// Has reports whether k has any of the abilities. k may be nil.
func (k *Kind) Has(a Ability) bool { return k != nil && k.Abilities&a != 0 }
