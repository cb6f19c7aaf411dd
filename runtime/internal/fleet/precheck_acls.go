package fleet

import (
	"encoding/json"
	"regexp"
	"strings"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/inprocess"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/kafka"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/load"
)

// checkACLs warns of the hosts that may not write to a topic that one of their sinks names. It
// cannot know the topics that events or a host's environment choose.
func (s *Service) checkACLs(p *HostPlan, hosts []FleetHost, stored string) {
	var definition deploy.Definition
	if json.Unmarshal([]byte(stored), &definition) != nil {
		return
	}
	files, options := definition.Inputs(false)
	t, _, err := load.Read(files, load.Options{Options: options})
	if err != nil || t == nil { // it was checked before
		return
	}
	for name, text := range t.Selectors() {
		a, _ := t.Agent(name)
		selector, _ := topologies.ParseSelector(text) // as above
		for _, sink := range a.Sinks {
			settings := sink.Settings.Afresh()
			if sink.Kind == nil || sink.Kind.Name != "kafka" || strings.TrimSpace(settings.String("kafka.bootstrap.servers")) != kafka.InsideAddr {
				continue
			}
			for _, h := range hosts {
				topic := resolveOn(h, settings.String("kafka.topic"))
				if !selector.Matches(h.Labels) || controller.CheckName(topic) != nil {
					continue
				}
				_, declared := t.Topic(topic)
				if err := s.node.CheckWrite(inprocess.Identity{Caller: security.Principal(h.Principal), Host: h.Address}, topic, declared); err != nil {
					p.addProblem(h.Name, "agent/"+name+"/sink/"+sink.Name+": "+err.Error(), false)
				}
			}
		}
	}
}

var hostReference = regexp.MustCompile(`\$\{host:(name|label\.([^}:]+))(:-([^}]*))?\}`)

// resolveOn replaces the ${host:…} that h has a value for.
func resolveOn(h FleetHost, text string) string {
	return hostReference.ReplaceAllStringFunc(text, func(reference string) string {
		m := hostReference.FindStringSubmatch(reference)
		switch value, has := h.Labels[m[2]]; {
		case m[1] == "name":
			return h.Name
		case has:
			return value
		case m[3] != "":
			return m[4]
		}
		return reference
	})
}
