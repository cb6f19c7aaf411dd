package deploy

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// stored is a definition as the cluster keeps it.
type stored struct {
	Definition
	// CustomKinds are those that it used when it was deployed. A node that lacks one
	// must not run the rest, as it would of a lenient definition with an unknown type.
	CustomKinds []string `json:"customKinds,omitempty"`
	// Replaced lets a rollback restore topic configs that no earlier version declares.
	Replaced replaced `json:"replacedConfigs,omitempty"`
	// Reread makes the text differ from the previous one, so that each node looks at the
	// files that its components read.
	Reread int64 `json:"reread,omitempty"`
	// Digests let a rollback name the files that have changed since.
	Digests map[string]string `json:"fileDigests,omitempty"`
	// Selectors are those of its edge agents, for runtime/internal/fleet.
	Selectors map[string]string `json:"selectors,omitempty"`
	// IDs are those of its renamed agents and components. The controller and runtime/internal/fleet read them too.
	IDs topologies.IDs `json:"ids,omitempty"`
}

// encodeStored returns the text of the version that plan leads to. The cluster makes no new
// version of the text that it has, so that is returned if there is nothing to do.
func (d *Deployments) encodeStored(def Definition, t *topologies.Topology, plan topologies.Plan) ([]byte, error) {
	ids, err := d.idsOf(t)
	if err != nil {
		return nil, err
	}
	s := stored{Definition: def, CustomKinds: customKinds(t), Replaced: replacedBy(plan), Digests: t.FileDigests(), Selectors: t.Selectors(), IDs: ids}
	if t.ReadsFiles() && (!plan.Empty() || d.runsElsewhere(t.Name)) {
		s.Reread = time.Now().UnixNano()
	} else if texts, ok := d.registry.(versionedRegistry); ok && len(s.Replaced) == 0 {
		text, _ := texts.Text(t.Name, 0)
		same := s
		var current stored
		if json.Unmarshal([]byte(text), &current) == nil {
			same.Replaced, same.Reread, same.Digests = current.Replaced, current.Reread, current.Digests
		}
		if again, err := json.Marshal(same); err == nil && string(again) == text {
			return again, nil
		}
	}
	return json.Marshal(s)
}

// runsElsewhere says whether other nodes, with files of their own, run agents of a topology.
func (d *Deployments) runsElsewhere(name string) bool {
	return d.some(func(c *committed) bool {
		instances := 0
		for _, hosts := range c.share.Nodes {
			instances += len(hosts)
		}
		return c.share.Name == name && instances > len(c.share.Agents)
	})
}

// loadStored reads what encodeStored wrote, on any node.
func (d *Deployments) loadStored(text string) (Definition, *topologies.Topology, error) {
	var s stored
	if err := json.Unmarshal([]byte(text), &s); err != nil {
		return Definition{}, nil, err
	}
	t, faults := d.load(s.Definition)
	if s.lacksKind(t, faults) {
		why := "it needs custom kinds (%s), and this program does not register all of them; add them to daemon.Options.Kinds"
		if slices.ContainsFunc(s.CustomKinds, func(name string) bool { return strings.HasPrefix(name, javaPrefix) }) {
			why = "this node cannot run all of its plugins (%s); give it their jars, Java and --allow-exec"
		}
		return Definition{}, nil, &ConfigError{Faults: faults, Why: fmt.Sprintf(
			why+", or undeploy it (durable channels keep their events)", strings.Join(s.CustomKinds, ", "))}
	}
	if t == nil || !s.Lenient && topologies.Failed(faults, s.Agent) {
		return Definition{}, nil, &ConfigError{Faults: faults}
	}
	d.logReplaced(s.Name, faults)
	t.SetIDs(s.IDs)
	return s.Definition, t, nil
}

// lacksKind reports whether a type is unknown here that was a custom kind at deployment.
func (s *stored) lacksKind(t *topologies.Topology, faults []topologies.Fault) bool {
	codes := []string{"SL0125", "SL0126", "SL0501", "SL0502", "SL0503"} // of unknown types, and of classes that cannot run
	unknown := slices.ContainsFunc(faults, func(f topologies.Fault) bool { return slices.Contains(codes, f.Code) })
	return unknown && len(customKinds(t)) < len(s.CustomKinds)
}

// javaPrefix marks the Java classes among the custom kinds.
const javaPrefix = "Java "

// customKinds lists the custom kinds that t uses, sorted: "sink audit". t may be nil.
func customKinds(t *topologies.Topology) []string {
	if t == nil {
		return nil
	}
	var names []string
	add := func(k *kinds.Kind) {
		if class, ok := javaclass.Of(k); ok {
			names = append(names, javaPrefix+string(k.Category)+" "+class.Name)
		} else if k != nil && k.Factory != nil {
			names = append(names, string(k.Category)+" "+k.Name)
		}
	}
	for _, a := range t.Agents {
		for _, c := range slices.Concat(a.Sources, a.Channels, a.Sinks) {
			if c.Kind == nil {
				continue
			}
			add(c.Kind)
			for _, part := range topologies.Parts(c.Kind, c.Settings.Values()) {
				add(part.Kind)
			}
		}
		for _, g := range a.Groups {
			add(g.Processor)
			if selector, ok := topologies.ClassPart(g.Settings.Sub("processor.", g.Processor), "selector"); ok {
				add(selector.Kind())
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// EncryptWith has the definitions in the folder encrypted with c, since they may hold
// secrets. Call it before anything is deployed or restored.
func (d *Deployments) EncryptWith(c *encryption.Cipher) { d.cipher = c }

// readStored reads a file that keep has written.
func (d *Deployments) readStored(path string) ([]byte, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return d.cipher.OpenLine(text)
}
