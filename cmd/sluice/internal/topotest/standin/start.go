package standin

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sluicehq/sluice/internal/pipeline/rehearsal"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// rewriter holds a topology while it is rewritten.
type rewriter struct {
	Options
	out        *Topology
	components []*component
	kafka      *kafkaPlan
	real       rehearsal.Sinks
}

// Start rewrites the topology into o.Dir and starts its stand-ins. It starts no node.
func Start(o Options) (*Topology, error) {
	original, err := Load(o.Input)
	if err != nil {
		return nil, err
	}
	if o.Dir, err = filepath.Abs(o.Dir); err != nil {
		return nil, err
	}
	if strings.ContainsAny(o.Dir, "%*?,") { // they mean something in the properties that will hold it
		return nil, fmt.Errorf("the scratch directory %s has one of %% * ? , in its name; set TMPDIR to another", o.Dir)
	}
	r := &rewriter{Options: o, out: &Topology{Original: original}, real: rehearsal.Sinks{}}
	if err := r.rewrite(); err != nil {
		return nil, errors.Join(err, r.out.Close())
	}
	return r.out, nil
}

type object = map[string]any

func (r *rewriter) rewrite() error {
	original := r.out.Original
	for i := range original.Agents {
		a := &original.Agents[i]
		// Sources come first: a sink may need the port of one.
		r.add(a, kinds.Source, a.Sources)
	}
	for i := range original.Agents {
		a := &original.Agents[i]
		r.add(a, kinds.Channel, a.Channels)
		r.add(a, kinds.Sink, a.Sinks)
	}
	r.kafka = planKafka(r)
	var errs []error
	for _, c := range r.components {
		c.rewrite()
		errs = append(errs, c.errs...)
	}
	document, err := r.document()
	if err := errors.Join(append(errs, err)...); err != nil {
		return err
	}
	r.connect()
	return errors.Join(r.write(document), r.environ())
}

func (r *rewriter) add(a *topologies.Agent, category kinds.Category, all []topologies.Component) {
	for _, c := range all {
		if c.Of == "" {
			c.Settings = c.Settings.Afresh()
			r.components = append(r.components, &component{Component: c, r: r, agent: a, category: category,
				number: len(r.components) + 1, values: map[string]string{}})
		}
	}
}

// connect lists the sources and sinks, and finds the sinks that each source leads to.
func (r *rewriter) connect() {
	for _, c := range r.components {
		if c.sink != nil {
			r.out.Sinks = append(r.out.Sinks, c.sink)
			for _, next := range c.next {
				if next.source != nil {
					c.sink.Next = append(c.sink.Next, next.source)
				}
			}
		}
	}
	for _, c := range r.components {
		if c.source == nil {
			continue
		}
		r.out.Sources = append(r.out.Sources, c.source)
		for _, end := range c.downstream() {
			if end.sink != nil && len(end.next) == 0 {
				c.source.Sinks = append(c.source.Sinks, end.sink)
			}
		}
	}
}

// document is the rewritten topology, as the YAML reader takes it.
func (r *rewriter) document() (object, error) {
	original := r.out.Original
	document, agents := object{"version": 1}, object{}
	var errs []error
	for i := range original.Agents {
		a := &original.Agents[i]
		agent := object{}
		put := func(section, name string, c *component) {
			if agent[section] == nil {
				agent[section] = object{}
			}
			agent[section].(object)[name] = literal(c.values)
		}
		for _, c := range r.components {
			if c.agent == a {
				put(string(c.category)+"s", c.Name, c)
			}
		}
		for _, g := range a.Groups {
			c := r.group(a, g)
			put("sinkgroups", g.Name, c)
			errs = append(errs, c.errs...)
		}
		if placement := r.placement(a); placement != "" {
			agent["placement"] = placement
		}
		if agents[a.Name] = agent; a.Compat {
			document["compat"] = "flume"
		}
	}
	if len(agents) > 0 {
		document["agents"] = agents
	}
	if schemas, err := r.schemas(); err != nil {
		return nil, err
	} else if len(r.out.Subjects) > 0 {
		document["schemas"] = schemas
	}
	if topics := r.topics(); len(topics) > 0 {
		document["topics"] = topics
	}
	return document, errors.Join(errs...)
}

// literal escapes references, so that the node resolves nothing a second time.
func literal(values map[string]string) map[string]string {
	out := map[string]string{}
	for name, text := range values {
		if text != "" {
			out[name] = strings.ReplaceAll(text, "${", "$${")
		}
	}
	return out
}

func (r *rewriter) group(a *topologies.Agent, g topologies.Group) *component {
	c := &component{Component: topologies.Component{Name: g.Name, Pos: g.Pos, Settings: g.Settings}, r: r, agent: a,
		category: "sink group", values: map[string]string{"sinks": strings.Join(g.Sinks, " ")}}
	if g.Processor != nil {
		c.copyPart(g.Processor, "processor.", g.Settings.Sub("processor.", nil).Values())
	}
	return c
}

// placement keeps an agent from failing over where it would not in production. All nodes
// share this machine's ports and directories, so only one instance can run.
func (r *rewriter) placement(a *topologies.Agent) string {
	placed := a.Placed()
	note := func(what string, at topologies.Value, with string, untested bool) {
		r.out.Replacements = append(r.out.Replacements, Replacement{"agent " + a.Name, at.Pos, what + " = " + at.Shown(), with, untested})
	}
	if placed.Instances > 1 {
		note("instances", a.Instances, "one instance", true)
	}
	if !placed.Every && placed.Node == "" || len(r.Nodes) == 0 {
		return ""
	}
	if slices.Contains(r.Nodes, placed.Node) {
		return "node=" + placed.Node
	}
	note("placement", a.Placement, "node="+r.Nodes[0], placed.Every)
	return "node=" + r.Nodes[0]
}

// topics are those of the file, and the others that it uses on its own cluster.
func (r *rewriter) topics() object {
	out := object{}
	for name := range r.kafka.ownTopics {
		out[name] = object{"partitions": 1} // which keeps their order
	}
	for _, t := range r.out.Original.Topics {
		values := map[string]string{"partitions": t.Partitions.Text, "replicas": t.Replicas.Text, "scale": t.Scale.Text}
		for name, text := range r.topicConfigs(t) {
			values["configs."+name] = text
		}
		for _, name := range []string{"replicas", "configs.min.insync.replicas"} {
			if nodes, lower := r.atMostNodes(values[name]); lower {
				r.out.Replacements = append(r.out.Replacements, Replacement{"topic " + t.Name, t.Pos, name + " = " + values[name], nodes + ", the number of nodes", true})
				values[name] = nodes
			}
		}
		out[t.Name] = literal(values)
	}
	return out
}

// atMostNodes returns the number of nodes, and whether count is above it.
func (r *rewriter) atMostNodes(count string) (nodes string, lower bool) {
	n, err := strconv.Atoi(strings.TrimSpace(count))
	have := max(1, len(r.Nodes))
	return strconv.Itoa(have), err == nil && n > have
}

func (r *rewriter) write(document object) error {
	text, err := yaml.Marshal(document)
	if err != nil {
		return err
	}
	r.out.File = filepath.Join(r.Dir, "topology.yaml")
	if _, err := read([]flume.File{{Name: r.out.File, Data: text}}, Input{}); err != nil {
		return fmt.Errorf("with stand-ins, %w", err)
	}
	return os.WriteFile(r.out.File, text, 0o600)
}

// environ passes on only what decides how text and times are read, and where Java is.
func (r *rewriter) environ() error {
	home := filepath.Join(r.Dir, "home")
	realSinks, err := r.real.Write(filepath.Join(r.Dir, "real-sinks.json"))
	if err != nil {
		return err
	}
	r.out.Environ = []string{"HOME=" + home, "TMPDIR=" + home, "AWS_EC2_METADATA_DISABLED=true", realSinks}
	names := []string{"TZ", "ZONEINFO", "LANG", "LC_ALL", "LC_CTYPE", "LC_TIME"}
	if r.AllowJava {
		names = append(names, "PATH", "JAVA_HOME", "FLUME_HOME", "FLUME_CLASSPATH")
	}
	for _, name := range names {
		if value, ok := os.LookupEnv(name); ok {
			r.out.Environ = append(r.out.Environ, name+"="+value)
		}
	}
	return os.MkdirAll(home, 0o700)
}
