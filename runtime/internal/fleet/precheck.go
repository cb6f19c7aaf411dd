package fleet

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/inprocess"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/kafka"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/load"
)

// PrecheckPath is where a host says, to its node only, whether it would run a version.
const PrecheckPath = "/fleet/precheck"

const (
	// maxPrechecks is how many hosts a plan asks.
	maxPrechecks    = 100
	precheckTimeout = 10 * time.Second
	maxPlanProblems = 20
)

// Precheck is a request to PrecheckPath. The answer is why the host would refuse it, or "".
type Precheck struct {
	Assignment
	Labels map[string]string `json:"labels,omitempty"`
}

// prechecks asks a node to precheck a release on those of the hosts that are connected to it.
type prechecks struct {
	Topology string   `json:"topology"`
	Release  Release  `json:"release"`
	Hosts    []string `json:"hosts"`
}

// Precheck adds to the plan of a stored definition what would not work on its hosts. It has some of them
// load it, since only a host knows its policy, its links and its environment.
func (s *Service) Precheck(ctx context.Context, p *admin.HostPlan, topology, stored string) error {
	release, err := ReleaseOf(stored)
	if err != nil {
		return err
	}
	hosts := s.hostsOf(ctx, p)
	asked := sample(hosts, maxPrechecks)
	request := prechecks{Topology: topology, Release: release}
	for _, h := range asked {
		request.Hosts = append(request.Hosts, h.Name)
	}
	refusals := map[string]string{}
	if len(asked) > 0 {
		q := peerhttp.Request{Caller: peerhttp.AsNode, Method: http.MethodPost, Path: PeerPath + "prechecks", Body: encode(request)}
		for _, reply := range peerhttp.AskAll[map[string]string](ctx, s.node.Peers, precheckTimeout+observeTimeout, q) {
			maps.Copy(refusals, reply.Value)
		}
	}
	p.Checked = len(refusals)
	for _, h := range asked {
		switch why := refusals[h.Name]; why {
		case "":
		case h.Topology(topology).Error:
			addProblem(p, h.Name, "refuses this version and the previous one: "+why, false)
		default:
			addProblem(p, h.Name, why, true)
		}
	}
	s.checkACLs(p, hosts, stored)
	return nil
}

// hostsOf returns the hosts on which a plan starts or changes something.
func (s *Service) hostsOf(ctx context.Context, p *admin.HostPlan) []admin.FleetHost {
	return slices.DeleteFunc(s.View(ctx, Query{}).Hosts, func(h admin.FleetHost) bool {
		_, starts := slices.BinarySearch(p.Start, h.Name)
		_, changes := slices.BinarySearch(p.Change, h.Name)
		return !starts && !changes || h.State == admin.HostLeft
	})
}

// sample chooses at most limit connected hosts: first one for each policy, then one for each set of labels.
func sample(hosts []admin.FleetHost, limit int) []admin.FleetHost {
	connected := slices.DeleteFunc(slices.Clone(hosts), func(h admin.FleetHost) bool { return h.State != admin.HostConnected })
	rank, seen := map[string]int{}, map[string]bool{}
	for _, h := range connected {
		for _, key := range []string{h.Policy + " " + h.Version, h.Policy + " " + h.Version + " " + topologies.FormatLabels(h.Labels)} {
			if seen[key] {
				rank[h.Name]++
			}
			seen[key] = true
		}
	}
	slices.SortFunc(connected, func(a, b admin.FleetHost) int { return cmp.Or(rank[a.Name]-rank[b.Name], cmp.Compare(a.Name, b.Name)) })
	return connected[:min(len(connected), limit)]
}

// addProblem counts hosts with the same reason together. Beyond maxPlanProblems, it groups by severity.
func addProblem(p *admin.HostPlan, host, reason string, isError bool) {
	at := slices.IndexFunc(p.Problems, func(o admin.PlanProblem) bool { return o.Reason == reason })
	if at < 0 && len(p.Problems) >= maxPlanProblems {
		reason = "has a further problem; fix those above, and plan again"
		at = slices.IndexFunc(p.Problems, func(o admin.PlanProblem) bool { return o.Reason == reason && o.Error == isError })
	}
	if at < 0 {
		at = len(p.Problems)
		p.Problems = append(p.Problems, admin.PlanProblem{Host: host, Reason: reason, Error: isError})
	}
	p.Problems[at].Hosts++
}

// precheckAll returns the answers by host. One that does not answer is left out.
func (g *gateway) precheckAll(ctx context.Context, q prechecks) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, precheckTimeout)
	defer cancel()
	answers := make([]*string, len(q.Hosts))
	var all task.Group
	for i, name := range q.Hosts {
		if s := g.sessions.connected(name); s != nil {
			all.Start(func() { answers[i] = g.precheck(ctx, s, q) })
		}
	}
	all.Wait()
	byHost := map[string]string{}
	for i, answer := range answers {
		if answer != nil {
			byHost[q.Hosts[i]] = servertext.OneLine(*answer)
		}
	}
	return byHost
}

func (g *gateway) precheck(ctx context.Context, s *session, q prechecks) (answer *string) {
	host := s.member.Load().storedHost
	body := encode(Precheck{Assignment{Topology: q.Topology, Release: q.Release.on(host)}, host.Labels})
	response, err := g.do(ctx, s, peerhttp.Request{Caller: peerhttp.AsNode, Method: http.MethodPost, Path: PrecheckPath, Body: body})
	if err != nil {
		return nil
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	if response.StatusCode != http.StatusOK || json.NewDecoder(io.LimitReader(response.Body, MaxReportBytes)).Decode(&answer) != nil {
		return nil
	}
	return answer
}

// checkACLs warns of the hosts that may not write to a topic that one of their sinks names. It
// cannot know the topics that events or a host's environment choose.
func (s *Service) checkACLs(p *admin.HostPlan, hosts []admin.FleetHost, stored string) {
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
					addProblem(p, h.Name, "agent/"+name+"/sink/"+sink.Name+": "+err.Error(), false)
				}
			}
		}
	}
}

var hostReference = regexp.MustCompile(`\$\{host:(name|label\.([^}:]+))(:-([^}]*))?\}`)

// resolveOn replaces the ${host:…} that h has a value for.
func resolveOn(h admin.FleetHost, text string) string {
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
