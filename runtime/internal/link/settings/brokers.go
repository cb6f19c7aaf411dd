package settings

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/topologies/configs"
)

const listenerPrefix = "listener.name."

// Broker is the effective configs of one broker, under today's names and in one spelling.
type Broker struct {
	id     string
	values values
	// ofListeners are the names among values that begin with listenerPrefix.
	ofListeners []string
	// protocols are those of its listeners for clients.
	protocols []string
}

// ReadBrokers returns the running brokers that answer, and an error unless all do.
func ReadBrokers(ctx context.Context, client kmsg.Requestor) (brokers []Broker, err error) {
	req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	metadata, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	var ids []string
	for _, b := range metadata.Brokers {
		ids = append(ids, strconv.Itoa(int(b.NodeID)))
	}
	resp, err := describeRequest(kmsg.ConfigResourceTypeBroker, ids).RequestWith(ctx, client)
	if resp == nil {
		return nil, err
	}
	for _, resource := range resp.Resources {
		if resource.ErrorCode == 0 {
			brokers = append(brokers, newBroker(resource.ResourceName, valuesOf(resource.Configs)))
		}
		err = cmp.Or(err, kerr.ErrorForCode(resource.ErrorCode))
	}
	slices.SortFunc(brokers, func(a, b Broker) int { return cmp.Compare(limit(a.id, 0), limit(b.id, 0)) })
	return brokers, err
}

func newBroker(id string, all values) Broker {
	for name, v := range all {
		if c, known := configs.Broker.Find(baseName(name)); known {
			all[name] = canonical(c, v)
		}
	}
	all.splitTimestampLimit("log.message.timestamp.")
	all.resolveRetention()
	if _, found := all[allowEveryone]; !found { // Kafka describes it only where it is set
		all[allowEveryone] = value{text: "false"}
	}
	b := Broker{id: id, values: all}
	b.resolveListeners()
	return b
}

// baseName returns the config that a listener's own config overrides, or name.
func baseName(name string) string {
	rest, prefixed := strings.CutPrefix(name, listenerPrefix)
	if !prefixed {
		return name
	}
	_, base, _ := strings.Cut(rest, ".")
	if _, ofMechanism, _ := strings.Cut(base, "."); strings.HasPrefix(ofMechanism, "sasl.") || ofMechanism == "connections.max.reauth.ms" {
		return ofMechanism
	}
	return base
}

var assignorNames = strings.NewReplacer(
	"org.apache.kafka.coordinator.group.assignor.UniformAssignor", "uniform",
	"org.apache.kafka.coordinator.group.assignor.RangeAssignor", "range",
)

// canonical gives values that mean the same one spelling.
func canonical(c *configs.Config, v value) value {
	v.text = strings.TrimSpace(v.text)
	switch {
	case c.Sensitive:
		v.text, v.hidden = "", v.isSet()
	case c.Name == authorizer && v.text != "" && c.Check(v.text) == nil:
		v.text = configs.StandardAuthorizer
	case c.Type == configs.Class && c.Check(v.text) == nil: // its behaviour is built in
		v.text = c.Default
	case c.Type == configs.Boolean, c.Name == "ssl.client.auth", c.Name == "group.consumer.migration.policy":
		v.text = strings.ToLower(v.text)
	case c.Name == "log.cleanup.policy", c.Name == "ssl.enabled.protocols":
		v.text = strings.Join(distinct(configs.Members(v.text)), ",")
	case c.Type == configs.List:
		v.text = assignorNames.Replace(strings.Join(configs.Members(v.text), ","))
	}
	return v
}

// resolveRetention sets log.retention.ms to the strongest of its synonyms.
func (all values) resolveRetention() {
	retention, _ := configs.Topic.Find("retention.ms")
	for _, synonym := range retention.Synonyms {
		if v := all[synonym.Name]; v.text != "" {
			v.text = strconv.FormatInt(limit(synonym.Value(v.text), -1), 10)
			all["log.retention.ms"] = v
			return
		}
	}
}

// resolveListeners finds the protocols and SASL mechanisms that clients can use, whatever the
// listeners are called, and drops the configs of all other listeners.
func (b *Broker) resolveListeners() {
	listeners := b.clientListeners()
	var offered []string
	for name, protocol := range listeners {
		b.protocols = append(b.protocols, protocol)
		if security.Protocol(protocol).SASL() {
			list := cmp.Or(b.values[listenerPrefix+name+"."+mechanisms].text, b.values[mechanisms].text)
			offered = append(offered, configs.Members(strings.ToUpper(list))...)
		}
	}
	for name := range b.values {
		rest, prefixed := strings.CutPrefix(name, listenerPrefix)
		switch listener, _, _ := strings.Cut(rest, "."); {
		case !prefixed:
		case listeners[listener] == "" || baseName(name) == mechanisms:
			delete(b.values, name)
		default:
			b.ofListeners = append(b.ofListeners, name)
		}
	}
	b.values[mechanisms] = value{}
	if len(offered) > 0 {
		b.values[mechanisms] = value{text: strings.Join(distinct(offered), ","), source: kmsg.ConfigSourceStaticBrokerConfig}
	}
}

// clientListeners returns protocols by the listener's name in lower case.
func (b *Broker) clientListeners() map[string]string {
	members := func(name string) []string { return configs.Members(strings.ToLower(b.values[name].text)) }
	protocols := map[string]string{}
	for _, pair := range configs.Members(configs.Broker.Default(protocolMap) + "," + b.values[protocolMap].text) {
		name, protocol, _ := strings.Cut(pair, ":")
		protocols[strings.ToLower(strings.TrimSpace(name))] = strings.ToUpper(strings.TrimSpace(protocol))
	}
	internal := slices.Concat(members("controller.listener.names"), members("control.plane.listener.name"))
	listeners := map[string]string{}
	for _, listener := range members("listeners") {
		if name, _, _ := strings.Cut(listener, "://"); !slices.Contains(internal, name) {
			listeners[name] = cmp.Or(protocols[name], string(security.Plaintext))
		}
	}
	return listeners
}

const protocolMap = "listener.security.protocol.map"

// overrides reports whether a listener has its own value of a config.
func (b Broker) overrides(name string) bool {
	return slices.ContainsFunc(b.ofListeners, func(other string) bool { return baseName(other) == name })
}

// valueFor returns what this broker has in place of another cluster's config name. Their listeners
// may have other names, so any listener's value counts if it is the wanted one.
func (b Broker) valueFor(name string, wanted value) value {
	base := baseName(name)
	if v, found := b.values[name]; found && name != base {
		return v
	}
	for _, other := range b.ofListeners {
		if v := b.values[other]; baseName(other) == base && v.text == wanted.text && v.hidden == wanted.hidden {
			return v
		}
	}
	if v, found := b.values[base]; found {
		return v
	}
	return value{text: configs.Broker.Default(base)}
}
