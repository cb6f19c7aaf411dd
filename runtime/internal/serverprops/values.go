package serverprops

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/configs"
)

// internalPartitionsMax is the limit of the settings for the coordinators' topics.
const internalPartitionsMax = 1000

// adapt returns the nearest value that sluice takes, for one that only Kafka does.
// It warns where that changes the meaning.
func (t *translation) adapt(l *Line, c *configs.Config, value string) string {
	switch _, _, config := splitKey(c.Name); {
	case c.Sensitive || c.Passive || c.Refused:
		return value
	case config == protocolMapKey:
		return lastOfEach(value, func(member string) string {
			name, _, _ := strings.Cut(member, ":")
			return strings.ToUpper(strings.TrimSpace(name))
		})
	case config == "super.users":
		return t.keepMembers(l, value, ";", "is not TYPE:NAME", func(user string) bool { return strings.Contains(user, ":") })
	case config == "ssl.protocol":
		return t.keepMembers(l, value, ",", "is not TLS, TLSv1.2 or TLSv1.3", func(version string) bool {
			return slices.Contains([]string{"TLS", "TLSV1.2", "TLSV1.3"}, strings.ToUpper(version))
		})
	case config == "sasl.enabled.mechanisms":
		value = t.keepMembers(l, value, ",", "is no mechanism of Kafka's", func(name string) bool { return loginModules[strings.ToUpper(name)] != "" })
	}
	switch {
	case c.Type == configs.List && c.Form == nil:
		return lastOfEach(value, strings.TrimSpace)
	case c.Type == configs.Int || c.Type == configs.Long:
		return t.withinBounds(l, c, value)
	}
	return value
}

// lastOfEach drops the members of a list whose name occurs again later.
func lastOfEach(list string, nameOf func(member string) string) string {
	members := configs.Members(list)
	last := map[string]int{}
	for i, member := range members {
		last[nameOf(member)] = i
	}
	if len(last) == len(members) {
		return list
	}
	var kept []string
	for i, member := range members {
		if last[nameOf(member)] == i {
			kept = append(kept, member)
		}
	}
	return strings.Join(kept, ",")
}

// keepMembers drops the invalid members of a list that grants something, and warns of the first.
func (t *translation) keepMembers(l *Line, list, separator, flaw string, valid func(string) bool) string {
	members := strings.Split(list, separator)
	invalid := func(member string) bool {
		member = strings.TrimSpace(member)
		return member != "" && !valid(member)
	}
	if first := slices.IndexFunc(members, invalid); first >= 0 {
		t.add(l, Noted, codeDiffers, topologies.Warning, fmt.Sprintf("%s: %q %s, and is ignored", l.Key, members[first], flaw), "")
	}
	return strings.Join(slices.DeleteFunc(members, invalid), separator)
}

// withinBounds caps a number at the config's maximum. Where -1 means no limit, any negative number does.
func (t *translation) withinBounds(l *Line, c *configs.Config, value string) string {
	most := c.Max
	if strings.HasSuffix(c.Name, ".num.partitions") {
		most = internalPartitionsMax
	}
	switch n, err := strconv.ParseInt(value, 10, 64); {
	case err != nil:
	case n < -1 && c.Min == -1:
		return "-1"
	case most > 0 && float64(n) > most:
		value = strconv.FormatInt(int64(most), 10)
		t.add(l, Noted, codeDiffers, topologies.Warning, l.Key+" is capped at "+value, "")
	}
	return value
}

// malformed reports whether value is not even of the config's type, so that no Kafka starts with it.
func malformed(c *configs.Config, value string) bool {
	typeOnly := configs.Config{Type: c.Type, Empty: true}
	if c.Type == configs.String {
		typeOnly.Values = c.Values
	}
	return typeOnly.Check(value) != nil
}
