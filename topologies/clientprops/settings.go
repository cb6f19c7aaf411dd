package clientprops

import (
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/topologies"
)

// flumeDefaults are the defaults of Flume 1.11's client, kafka-clients 2.7.2, where
// franz-go's differ.
var flumeDefaults = map[Side][]string{
	Producer: {"compression.type=none", "delivery.timeout.ms=120000", "max.block.ms=60000"},
	Consumer: {"fetch.max.wait.ms=500", "max.poll.interval.ms=300000"},
	"":       {"request.timeout.ms=30000", "connections.max.idle.ms=540000", "retry.backoff.ms=100", "reconnect.backoff.max.ms=1000"},
}

// classicGroupDefaults are those that group.protocol = consumer leaves to the broker.
// Flume offers only range, and a franz-go consumer with its defaults only cooperative-sticky.
// Offering both lets a group be shared with either.
var classicGroupDefaults = []string{"session.timeout.ms=10000", "partition.assignment.strategy=range,cooperative-sticky"}

func defaults(side Side, s topologies.Settings, prefix string) (settings []Setting) {
	given := func(name string) string {
		v, _ := s.Value(prefix + name)
		return strings.TrimSpace(v.Text)
	}
	lines := slices.Concat(flumeDefaults[""], flumeDefaults[side])
	if side == Consumer && given("group.protocol") != "consumer" {
		lines = append(lines, classicGroupDefaults...)
	}
	if level := s.String(prefix + "isolation.level"); side == Consumer && level != "" {
		lines = append(lines, "isolation.level="+level)
	}
	// Where the default is true it stays unset, and so yields to what excludes idempotence.
	if side == Producer && given("transactional.id") == "" && s.String(prefix+"enable.idempotence") == "false" {
		lines = append(lines, "enable.idempotence=false")
	}
	for _, line := range lines {
		name, value, _ := strings.Cut(line, "=")
		settings = append(settings, Setting{Name: name, Value: value})
	}
	return settings
}

// withoutIdempotenceIfExcluded turns idempotence off, unless it is asked for, where retries or
// the requests in flight exclude it. Kafka's producer does the same; finish sees to acks.
func withoutIdempotenceIfExcluded(settings []Setting) []Setting {
	values := map[string]string{}
	for _, s := range settings {
		values[s.Name] = strings.TrimSpace(s.Value)
	}
	if _, given := values["enable.idempotence"]; given || values["transactional.id"] != "" {
		return settings
	}
	inFlight, _ := strconv.Atoi(values["max.in.flight.requests.per.connection"]) // read reports a bad number
	if inFlight > inFlightIdempotent || values["retries"] == "0" {
		return append(settings, Setting{Name: "enable.idempotence", Value: "false"})
	}
	return settings
}

// Of makes a client of the settings below prefix ("kafka.producer.") of a component,
// after the defaults of Flume's client and those of standard, which are the component's
// own. What is wrong stands in the Failures of s, each with its place.
func Of(side Side, s topologies.Settings, prefix string, standard ...Setting) (*Client, error) {
	settings := append(defaults(side, s, prefix), standard...)
	var overridden []string
	for _, name := range s.Keys(prefix) {
		v, _ := s.Value(prefix + name)
		if name == "bootstrap.servers" && s.Written("kafka."+name) != "" {
			overridden = append(overridden, place(v.Pos)+name+" is ignored, as Flume does: kafka.bootstrap.servers names the brokers")
			continue
		}
		settings = append(settings, Setting{Name: name, Value: v.Text, Pos: v.Pos})
	}
	c, wrong := read(side, withoutIdempotenceIfExcluded(settings))
	c.Remarks = append(c.Remarks, overridden...)
	for _, w := range wrong {
		name := prefix + w.Name
		if own := s.Written("kafka." + w.Name); own != "" {
			name = own // kafka.bootstrap.servers
		}
		s.Fail(name, w.why)
	}
	return c, s.Err()
}
