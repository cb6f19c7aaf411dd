package node

import (
	"strings"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/internal/inprocess"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/kafka"
	"github.com/sluicehq/sluice/topologies"
)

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

func addWarning(p topologies.Plan, part, warning string) {
	for i := range p.Changes {
		if c := &p.Changes[i]; c.Part() == part {
			c.Warning = strings.TrimPrefix(c.Warning+"; "+warning, "; ")
		}
	}
}
