package controller

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/period"
)

// Settings are what holds for requests that do not say.
type Settings struct {
	NumPartitions int32
	Factor        int16 // 0: Image.UsualFactor
	// Clamp lowers a replication factor to the brokers there are, in place of
	// refusing it.
	Clamp bool
	// Founders are the nodes that begin the cluster together; none is the first
	// one alone.
	Founders []int32
	// LostAfter is how long a node may be silent before what it has is made anew
	// on others; MovesMax how many partitions move at once, of those that nobody
	// asked to move. 0 is the default.
	LostAfter time.Duration
	MovesMax  int
	// MinProducerID is the lowest producer id to hand out. If it is set, each cluster begins at its own distance above it.
	MinProducerID int64
	// Branch returns the generation that has to begin before a node registers, given the cluster's
	// lineage, or nil. It may be nil, and must not block.
	Branch func(lineage.Lineage) *AlterLineage
	// HasTier says that the node has a store for tiered topics.
	HasTier bool
	// BrokerConfigs are those that the node was started with.
	BrokerConfigs map[string]string
}

// movesMax is the default.
const movesMax = 8

func (s Settings) lostAfter() time.Duration {
	return period.LostNodes.Of(cmp.Or(s.LostAfter, period.LostNodes.Default))
}

func (s Settings) movesMax() int { return cmp.Or(s.MovesMax, movesMax) }

// Input is what a decision takes from outside, so that the same input always
// leads to the same decision.
type Input struct {
	NewID func() TopicID
	Now   int64 // milliseconds
	// Up says whether a node answers now, and Expired whether it has certainly
	// stopped what it ran: its lease is over. Without them no node is up.
	Up, Expired func(node int32) bool

	full   func(node int32) bool // Env.DiskFull
	silent []int32               // nodes that did not answer the probe for this request
	usage  map[int32]DiskUsage   // measured for this request
	// led is Env.HasLeader.
	led func(topic string, index int32) bool
	// recentUsage is for the scheduler, which waits while ok is false; nil: it does not check for space.
	recentUsage func() (usage map[int32]DiskUsage, ok bool)
}

func (in Input) up(node int32) bool { return in.Up != nil && in.Up(node) }

func (in Input) expired(node int32) bool { return in.Expired == nil || in.Expired(node) }

// machine decides. head is the metadata with all that was decided and is not in
// the log yet; staged are those decisions. Nobody else sees head: what the log
// refuses is dropped and was never so.
type machine struct {
	settings Settings
	image    *Image
	head     *edit
	staged   []change
	trying   bool // within trial
}

func newMachine(s Settings, image *Image) *machine {
	return &machine{settings: s, image: image, head: newEdit(image)}
}

// now is the metadata that the next decision builds on.
func (m *machine) now() *Image { return m.head.image }

// stage adds a decision.
func (m *machine) stage(c change) {
	m.head.apply(c)
	m.staged = append(m.staged, c)
}

// take is the batch of decisions so far; what follows belongs to the next one.
func (m *machine) take() (staged []change, head *Image) {
	staged, head = m.staged, m.head.image
	m.staged, m.head = nil, newEdit(head)
	return staged, head
}

// reset has the next decision build on an image of the log, unless some are on
// their way to it.
func (m *machine) reset(image *Image) {
	if len(m.staged) == 0 {
		m.image, m.head = image, newEdit(image)
	}
}

// drop forgets all decisions that are not in the log.
func (m *machine) drop() { m.staged, m.head = nil, newEdit(m.image) }

// decide answers a request and stages what it changes.
func (m *machine) decide(request any, in Input) []Result {
	switch q := request.(type) {
	case CreateTopics:
		return m.createTopics(q, in)
	case DeleteTopics:
		return m.deleteTopics(q, in)
	case CreatePartitions:
		return m.createPartitions(q, in)
	case MoveReplicas:
		return m.moveReplicas(q, in)
	case AlterConfigs:
		return m.alterConfigs(q)
	case AlterQuotas:
		return m.alterQuotas(q)
	case AlterACLs:
		return m.alterACLs(q)
	case AlterUsers:
		return m.alterUsers(q)
	case AlterLineage:
		return m.alterLineage(q, in)
	case PutItems:
		return m.putItems(q, in)
	case AlterObjects:
		return []Result{{Err: m.alterObjects(q)}}
	case UpdateFeatures:
		return m.updateFeatures(q)
	case AllocateProducers:
		return m.allocateProducers(q)
	case RegisterBroker:
		return m.registerBroker(q, in)
	default:
		return m.decideNodes(request, in)
	}
}

// decideNodes decides on what concerns nodes, and what runs on them.
func (m *machine) decideNodes(request any, in Input) []Result {
	switch q := request.(type) {
	case Join:
		return m.registerBroker(RegisterBroker(q), in)
	case Drain:
		return m.drain(q, in)
	case ReplicasSettled:
		return m.replicasSettled(q)
	case ScaleReplicas:
		return m.scaleReplicas(q, in)
	case Balance:
		return m.balance(q, in)
	case PartitionSealed:
		return m.partitionSealed(q)
	case PartitionsRead:
		return m.partitionsRead(q)
	case DeployTopology:
		return m.deploy(q, in)
	case AgentReleased:
		return m.agentReleased(q, in)
	case ScaleSink:
		return m.scaleSink(q)
	}
	panic(fmt.Sprintf("unsupported controller request %T", request))
}

// trial runs try on decisions that are thrown away afterwards.
func (m *machine) trial(try func()) {
	kept, staged := m.head, m.staged
	m.head, m.staged = newEdit(kept.image), nil
	m.trying = true
	try()
	m.trying = false
	m.head, m.staged = kept, staged
}

// producerBlock is how many producer ids are handed out at once.
const producerBlock = 1000

func (m *machine) allocateProducers(q AllocateProducers) []Result {
	first := max(m.now().producers, m.firstProducerID(), q.From)
	m.advanceProducers(first + producerBlock)
	return []Result{{First: first, Count: producerBlock}}
}

const streamsVersion = "streams.version"

// ServesStreamsGroups reports whether the feature streams.version is on.
func (i *Image) ServesStreamsGroups() bool { return i.features[streamsVersion] > 0 }

// featureLevels are the features and the highest level of each that is served.
var featureLevels = map[string]int16{"group.version": 1, "share.version": 1, streamsVersion: 1, "transaction.version": 2}

// SupportedFeatures are the features with the highest level that is served; all
// begin at 0.
func SupportedFeatures() map[string]int16 { return maps.Clone(featureLevels) }

func (m *machine) updateFeatures(q UpdateFeatures) []Result {
	results := make([]Result, len(q.Features))
	levels, good := map[string]int16{}, true
	for n, f := range q.Features {
		_, twice := levels[f.Name]
		if err := checkFeature(m.now(), f, twice); err != nil {
			results[n].Err, good = err, false
		}
		levels[f.Name] = f.Level
	}
	if good && !q.ValidateOnly && len(levels) > 0 {
		m.stage(change{Features: levels})
	}
	return results
}

func checkFeature(image *Image, f FeatureLevel, twice bool) error {
	highest, known := featureLevels[f.Name]
	has := image.features[f.Name]
	switch {
	case twice:
		return refuse(kerr.InvalidRequest, "feature %s is named twice", f.Name)
	case !known:
		return refuse(kerr.InvalidUpdateVersion, "there is no feature %s; there are %s", f.Name, listed(slices.Sorted(maps.Keys(featureLevels))))
	case f.Level < 0 || f.Level > highest:
		return refuse(kerr.InvalidUpdateVersion, "feature %s has levels 0 to %d, not %d", f.Name, highest, f.Level)
	case f.Level < has && !f.Down:
		return refuse(kerr.InvalidUpdateVersion, "feature %s is at level %d; level %d needs an explicit downgrade", f.Name, has, f.Level)
	case f.Level > has && f.Down:
		return refuse(kerr.InvalidUpdateVersion, "feature %s is at level %d; %d is not below it", f.Name, has, f.Level)
	}
	return nil
}
