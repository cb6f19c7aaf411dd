package configs

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Every config of Kafka is honoured, accepted with no effect (Passive), or refused.

// Reasons that several tables share.
const (
	noAssignmentInterval = "assignments are computed at once, by the coordinator itself"
	noIndexFiles         = "there are no index files; the store indexes every batch"
	noDeleteDelay        = "files are unlinked at once; a read that is under way keeps its file open"
	noPreallocation      = "the store decides how its files are allocated"
	onlyInFile           = "it counts only together with --server-properties"
)

// join merges tables into one that is sorted by name.
func join(tables ...Table) Table {
	all := slices.Concat(tables...)
	slices.SortFunc(all, func(a, b Config) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// noEffect marks configs that are validated, stored and described, and change nothing.
func noEffect(why string, t Table) Table {
	for i := range t {
		t[i].Passive, t[i].Why, t[i].Doc = true, why, "No effect here: "+why+"."
	}
	return t
}

// refused marks configs that cannot be set to any value.
func refused(why string, t Table) Table {
	for i := range t {
		t[i].Refused, t[i].Why, t[i].Doc = true, why, "Not supported: "+why+"."
		t[i].Sensitive = t[i].Sensitive || t[i].Type == Password
	}
	return t
}

// Warning is what to tell a user who sets name: that it has no effect, and why. It is
// empty for any other config.
func (t Table) Warning(name string) string {
	if c, ok := t.Find(name); ok && c.Passive {
		return fmt.Sprintf("%s has no effect here: %s", name, c.Why)
	}
	return ""
}

// forListener finds listener.name.LISTENER.CONFIG, Kafka's way to set a broker config
// for one listener. SASL configs have the mechanism before CONFIG.
func (t Table) forListener(name string) (*Config, bool) {
	rest, prefixed := strings.CutPrefix(name, "listener.name.")
	listener, base, _ := strings.Cut(rest, ".")
	if !prefixed || listener == "" || strings.HasPrefix(base, "listener.name.") {
		return nil, false
	}
	if mechanism, rest, _ := strings.Cut(base, "."); slices.Contains(mechanisms, mechanism) && perMechanism(rest) {
		base = rest
	}
	c, ok := t.Find(base)
	if !ok {
		return nil, false
	}
	own := *c
	own.Name, own.Default, own.Hidden = name, "", true
	switch {
	case listener != strings.ToLower(listener) && !c.Refused:
		own = refused("write the listener's name in lower case", Table{own})[0]
	case base == "max.connections", base == "max.connection.creation.rate":
		own.Min, own.Doc = 1, base+" for this listener alone."
	case !c.Refused && !c.Passive && !perListener(base):
		own = refused("it cannot be set for one listener; set "+base, Table{own})[0]
	}
	return &own, true
}

// CheckGroupBounds says why a group config is outside the bounds that a broker has for
// it, such as group.consumer.min.session.timeout.ms, or nil. given are the broker's
// configs. A value that is no number is left to Check.
func CheckGroupBounds(name, value string, given map[string]string) error {
	bound, limit := exceededBound(name, value, given)
	if bound == "" {
		return nil
	}
	side := "less"
	if strings.Contains(bound, ".min.") {
		side = "greater"
	}
	return fmt.Errorf("%s must be %s than or equal to %s (%s), not %s", name, side, limit, bound, strings.TrimSpace(value))
}

// WithinGroupBounds is the value that a group goes by: its own, unless the broker's
// bounds have narrowed since that was set.
func WithinGroupBounds(name, value string, given map[string]string) string {
	if bound, limit := exceededBound(name, value, given); given[bound] != "" {
		return limit
	}
	return value
}

// exceededBound returns the broker config that value is beyond, if any, and its value.
func exceededBound(name, value string, given map[string]string) (bound, limit string) {
	kind, rest, _ := strings.Cut(name, ".")
	n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
	if c, known := Group.Find(name); err != nil || !known || c.Passive {
		return "", ""
	}
	for _, side := range []string{"min", "max"} {
		bound = "group." + kind + "." + side + "." + strings.TrimPrefix(rest, "num.")
		limit = cmp.Or(given[bound], Broker.Default(bound))
		if edge, err := strconv.ParseInt(limit, 10, 64); err == nil && (side == "min" && n < edge || side == "max" && n > edge) {
			return bound, limit
		}
	}
	return "", ""
}

// CheckGroupTiming says why a group's heartbeat interval and session timeout do not fit
// together, or nil. Where own, the group's configs, has only one of them, the other is
// the broker's, from given.
func CheckGroupTiming(own, given map[string]string) error {
	values := map[string]string{}
	for _, kind := range []string{"consumer", "share", "streams"} {
		heartbeat, session := kind+".heartbeat.interval.ms", kind+".session.timeout.ms"
		if own[heartbeat] == "" && own[session] == "" {
			continue
		}
		for _, name := range []string{heartbeat, session} {
			values[name] = cmp.Or(own[name], given["group."+name], Group.Default(name))
		}
	}
	return Group.CheckAll(values)
}

var bothProtocols = &Form{
	Fits: func(value string) bool {
		return slices.Contains(Members(value), "classic") && slices.Contains(Members(value), "consumer")
	},
	Want: "a list with classic and consumer (neither can be switched off)",
}
