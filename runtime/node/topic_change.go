package node

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/internal/inprocess"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/kafka"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/configs"
)

// topicDefaults returns the value that a config has on a topic that does not set it.
func topicDefaults(catalog *broker.Catalog, image *controller.Image) func(name string) string {
	return func(name string) string {
		c, known := configs.Topic.Find(name)
		if !known {
			return ""
		}
		return image.Values(controller.Resource{Kind: controller.TopicResource}, c, catalog.Node(), catalog.Settings().Configs)[0].Text
	}
}

// topicChange is what becomes of a topic that exists.
func topicChange(wanted *topologies.Topic, is *controller.Topic, old *topologies.Topology, defaults func(string) string) (topologies.Change, []topologies.Edit) {
	c := topologies.Change{Category: topologies.TopicCategory, Name: is.Name, Action: topologies.Keep}
	var why, warnings []string
	var edits []topologies.Edit
	if count := wanted.Count(wanted.Partitions); count > len(is.Partitions) {
		why = append(why, fmt.Sprintf("%d partitions become %d", len(is.Partitions), count))
	}
	for _, op := range configOps(wanted, is, old) {
		before, set := is.Configs[op.Name]
		if !set {
			before = defaults(op.Name)
		}
		after := defaults(op.Name)
		e := topologies.Edit{Part: c.Part(), Property: op.Name, Old: before, OldIsDefault: !set, New: after, NewIsDefault: op.Value == nil}
		if op.Value != nil {
			after, e.New = *op.Value, cmp.Or(wanted.Configs[op.Name].Shown(), *op.Value)
		}
		why, edits = append(why, op.Name+" changes"), append(edits, e)
		if warning := deletesRecords(op.Name, before, after); warning != "" {
			warnings = append(warnings, warning)
		}
	}
	if len(why) > 0 {
		c.Action, c.Why, c.Warning = topologies.Adjust, strings.Join(why, ", "), strings.Join(warnings, "; ")
	}
	return c, edits
}

// deletesRecords says which records a topic loses when a config changes; "" for none.
func deletesRecords(name, before, after string) string {
	number := func(text string) int64 {
		n, _ := strconv.ParseInt(strings.TrimSpace(text), 10, 64) // validated
		return n
	}
	shrinks := number(after) >= 0 && (number(before) < 0 || number(after) < number(before))
	gains := func(policy string) bool {
		return slices.Contains(configs.Members(after), policy) && !slices.Contains(configs.Members(before), policy)
	}
	switch {
	case name == "retention.ms" && shrinks:
		return "records older than " + age(number(after)) + " are deleted for good"
	case name == "retention.bytes" && shrinks:
		return fmt.Sprintf("records beyond %d bytes per partition are deleted for good", number(after))
	case name == "delete.retention.ms" && shrinks:
		return "tombstones older than " + age(number(after)) + " are deleted for good"
	case name == "cleanup.policy" && gains("compact"):
		return "compaction deletes all but the last record of each key, for good"
	case name == "cleanup.policy" && gains("delete"):
		return "records beyond retention.ms and retention.bytes are deleted for good"
	}
	return ""
}

// age writes milliseconds in the largest unit of which there are at least two.
func age(ms int64) string {
	for _, unit := range []struct {
		ms   int64
		name string
	}{{86_400_000, "days"}, {3_600_000, "hours"}, {60_000, "minutes"}, {1000, "seconds"}} {
		if ms >= 2*unit.ms {
			return strings.TrimSuffix(fmt.Sprintf("%.1f", float64(ms)/float64(unit.ms)), ".0") + " " + unit.name
		}
	}
	return fmt.Sprintf("%d ms", ms)
}

// warnOfMissingACLs warns of the sinks on nodes that may not write to their topic. The fleet checks those on hosts.
func (t *topics) warnOfMissingACLs(p topologies.Plan, topology *topologies.Topology) {
	for _, a := range topology.Agents {
		if _, edge := a.OnHosts(); edge {
			continue
		}
		for _, sink := range a.Sinks {
			settings := sink.Settings.Afresh()
			if sink.Kind == nil || sink.Kind.Name != "kafka" || strings.TrimSpace(settings.String("kafka.bootstrap.servers")) != kafka.InsideAddr {
				continue
			}
			topic := settings.String("kafka.topic")
			if controller.CheckName(topic) != nil { // events choose it
				continue
			}
			if missing := t.missing(inprocess.Identity{Agent: a.Name}, acl.Write, topic); missing != nil {
				addWarning(p, "agent/"+a.Name+"/sink/"+sink.Name, missing.Error())
			}
		}
	}
}

func addWarning(p topologies.Plan, path, warning string) {
	for i := range p.Changes {
		if c := &p.Changes[i]; c.Part() == path {
			c.Warning = strings.TrimPrefix(c.Warning+"; "+warning, "; ")
		}
	}
}
