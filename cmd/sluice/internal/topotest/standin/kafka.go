package standin

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/sluicehq/sluice/internal/pipeline/topicpattern"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// ownCluster stands for the test's nodes among the clusters of a kafkaPlan.
const ownCluster = "\x00own"

// defaultListener is where sluice serve listens for Kafka clients unless told otherwise.
const defaultListener = loopback + ":9092"

// kafkaPlan says which broker takes the place of which cluster. Components that name the
// topology's own topics use the test's nodes; all others get a broker in this process.
type kafkaPlan struct {
	users     []*component          // with a topic
	cluster   map[*component]string // its servers in production, or ownCluster
	ownTopics map[string]bool       // that must exist on the test's nodes
	brokers   map[string][]string   // addresses by cluster, once started
}

func planKafka(r *rewriter) *kafkaPlan {
	p := &kafkaPlan{cluster: map[*component]string{}, ownTopics: map[string]bool{}, brokers: map[string][]string{ownCluster: r.Brokers}}
	for _, t := range r.out.Original.Topics {
		p.ownTopics[t.Name] = true
	}
	for _, c := range r.components {
		switch {
		case c.is("topic"):
			p.users, p.cluster[c], p.ownTopics[c.topics()[0]] = append(p.users, c), ownCluster, true
		case c.is("kafka"):
			p.users, p.cluster[c] = append(p.users, c), c.servers()
		}
	}
	own := p.ownServers()
	for _, c := range p.users {
		if own != "" && p.cluster[c] == own && len(r.Brokers) > 0 {
			p.cluster[c] = ownCluster
			for _, topic := range c.topics() {
				if topicName.MatchString(topic) {
					p.ownTopics[topic] = true
				}
			}
		}
	}
	for _, c := range p.users {
		if c.category != kinds.Sink && !c.hasNeighbour(kinds.Source) {
			continue // it writes nothing
		}
		for _, reader := range p.users {
			if reader != c && p.cluster[reader] == p.cluster[c] && reader.reads(c.topics()[0]) {
				c.next = append(c.next, reader)
			}
		}
		if c.category == kinds.Sink && len(c.next) == 0 && p.cluster[c] != ownCluster {
			p.cluster[c] = c.title() // all that this broker gets is from this sink
		}
	}
	return p
}

// ownServers guesses how the file names the cluster that it is deployed to: by the servers of
// a component that uses one of its topics. Loopback wins, then a sink. Without any such
// component it is the default listener.
func (p *kafkaPlan) ownServers() (servers string) {
	best := 0
	for _, c := range p.users {
		if !c.is("kafka") {
			continue
		}
		if !slices.ContainsFunc(c.topics(), func(topic string) bool { return p.ownTopics[topic] }) {
			if best == 0 && p.cluster[c] == defaultListener {
				servers = defaultListener
			}
			continue
		}
		rank := 1
		if strings.HasPrefix(p.cluster[c], loopback+":") {
			rank = 3
		} else if c.category == kinds.Sink {
			rank = 2
		}
		if rank > best {
			servers, best = p.cluster[c], rank
		}
	}
	return servers
}

func commaList(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' || r == '\t' })
}

func (c *component) serversProperty() string {
	if c.Settings.Written("kafka.bootstrap.servers") == "" && c.Settings.Has("zookeeperConnect") {
		return "zookeeperConnect"
	}
	return "kafka.bootstrap.servers"
}

func (c *component) servers() string {
	list := commaList(strings.ReplaceAll(strings.ToLower(c.Settings.String(c.serversProperty())), "localhost:", loopback+":"))
	slices.Sort(list)
	return strings.Join(list, ",")
}

var topicName = regexp.MustCompile(`^[\w.-]{1,249}$`)

// topics are those that the component names, at least one. A sink's may hold escapes, and
// for a source with a pattern it is a name that fits, or "".
func (c *component) topics() []string {
	switch pattern := c.Settings.String("kafka.topics.regex"); {
	case c.is("topic") && topicpattern.Is(c.Settings.String("topic")):
		name, _ := Sample(c.Settings.String("topic"), "test")
		return []string{name}
	case c.is("topic"):
		return []string{strings.TrimSpace(c.Settings.String("topic"))}
	case c.category != kinds.Source:
		return []string{strings.TrimSpace(c.Settings.String("kafka.topic"))}
	case pattern != "":
		name, _ := Sample(pattern, "test")
		return []string{name}
	}
	if list := commaList(c.Settings.String("kafka.topics")); len(list) > 0 {
		return list
	}
	return []string{""}
}

func (c *component) reads(topic string) bool {
	if pattern := c.Settings.String("kafka.topics.regex"); pattern != "" {
		return matches(pattern, topic)
	}
	return (c.category == kinds.Source || c.hasNeighbour(kinds.Sink)) && slices.Contains(c.topics(), topic)
}

// hasNeighbour says whether a channel has a source, or a sink.
func (c *component) hasNeighbour(category kinds.Category) bool {
	return c.category == kinds.Channel && slices.ContainsFunc(c.r.components, func(other *component) bool {
		return other.category == category && other.agent == c.agent && slices.Contains(other.Channels, c.Name)
	})
}

// useBroker points the component at its stand-in, and returns the addresses.
func (c *component) useBroker() []string {
	p := c.r.kafka
	cluster, with := p.cluster[c], "a Kafka broker in memory, which faults do not reach"
	if cluster == ownCluster {
		with = "the test's own nodes, as if sluice served that address"
	} else if p.brokers[cluster] == nil {
		broker, err := p.startBroker(cluster)
		if !c.ok(err) {
			return nil
		}
		p.brokers[cluster] = broker.ListenAddrs()
		c.onClose(func() error {
			broker.Close()
			return nil
		})
	}
	c.values["kafka.bootstrap.servers"] = strings.Join(p.brokers[cluster], ",")
	guessed := cluster == ownCluster && len(c.r.out.Original.Topics) == 0
	c.note(c.pos(c.serversProperty()), c.shown(c.serversProperty()), with, guessed)
	return p.brokers[cluster]
}

// startBroker gives topics one partition, which keeps their order, unless events choose theirs.
func (p *kafkaPlan) startBroker(cluster string) (*kfake.Cluster, error) {
	const chosenPartitions, partitionsMax = 16, 1000
	topics, partitions := map[string]bool{}, 1
	for _, c := range p.users {
		if p.cluster[c] != cluster {
			continue
		}
		for _, topic := range c.topics() {
			if topicName.MatchString(topic) {
				topics[topic] = true
			}
		}
		if c.Settings.Has("partitionIdHeader") {
			partitions = max(partitions, chosenPartitions)
		}
		partitions = min(max(partitions, c.Settings.Int("defaultPartitionId")+1), partitionsMax)
	}
	options := []kfake.Opt{kfake.NumBrokers(1), kfake.AllowAutoTopicCreation(), kfake.DefaultNumPartitions(partitions),
		kfake.BrokerConfigs(map[string]string{"auto.create.topics.enable": "true"})}
	if len(topics) > 0 {
		options = append(options, kfake.SeedTopics(int32(partitions), slices.Collect(maps.Keys(topics))...))
	}
	return kfake.NewCluster(options...)
}

// fromStart keeps a consumer from skipping what the test wrote before it joined.
func (c *component) fromStart(property, fallback string) {
	if have := cmp.Or(c.values[property], fallback); !strings.EqualFold(have, "earliest") {
		c.note(c.pos(property), property+" = "+have, "earliest, so that the test's first events are read", false)
	}
	c.values[property] = "earliest"
}

func kafkaSource(c *component) {
	if !topicName.MatchString(c.topics()[0]) {
		c.fail("kafka.topics.regex", "cannot make up a topic for this source; test a copy of the file with kafka.topics")
		return
	}
	c.fromStart("kafka.consumer.auto.offset.reset", "latest")
	f := &kafkaProducer{topic: c.topics()[0], topicHeader: c.Settings.String("topicHeader"), flumeFormat: c.Settings.Bool("useFlumeEventFormat"),
		headers: map[string]string{}}
	for _, name := range c.Settings.Keys("header.") {
		f.headers[name] = c.Settings.String("header." + name)
	}
	c.produce(f, c.useBroker())
}

func topicChannel(c *component) {
	if len(c.r.Brokers) == 0 {
		c.fail("type", "a topic channel needs nodes with a Kafka listener")
		return
	}
	c.fromStart("start", "earliest")
	c.produce(&kafkaProducer{topic: c.topics()[0]}, c.r.Brokers)
}

func kafkaChannel(c *component) {
	brokers, topic, flumeFormat := c.useBroker(), c.topics()[0], c.Settings.Bool("parseAsFlumeEvent")
	c.fromStart("kafka.consumer.auto.offset.reset", "earliest")
	if !c.hasNeighbour(kinds.Source) {
		c.produce(&kafkaProducer{topic: topic, flumeFormat: flumeFormat, headers: map[string]string{}}, brokers)
	}
	if !c.hasNeighbour(kinds.Sink) {
		c.consume(brokers, flumeFormat, func(name string) bool { return name == topic })
	}
}

func kafkaSink(c *component) {
	flumeFormat := c.Settings.Bool("useFlumeEventFormat")
	if c.wantsHeaders() && !flumeFormat && len(c.next) == 0 && len(c.Settings.Keys("header.")) == 0 {
		flumeFormat, c.values["useFlumeEventFormat"] = true, "true"
		c.changed("useFlumeEventFormat", "true, so that the test sees headers")
	}
	// On a shared broker, a topic that no component names can only come from a header or an escape.
	p, own := c.r.kafka, c.topics()[0]
	others := map[string]bool{}
	for _, other := range p.users {
		for _, topic := range other.topics() {
			others[topic] = others[topic] || p.cluster[other] == p.cluster[c]
		}
	}
	c.consume(c.useBroker(), flumeFormat, func(topic string) bool {
		return topic == own || !others[topic] && !strings.HasPrefix(topic, "sluice.") // a channel's own
	})
}
