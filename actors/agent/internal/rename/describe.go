package rename

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Hashes of these are stored, so a change for an existing kind looks like an edit of its components.
var (
	// addressProperties together say where a built-in component reads or writes.
	addressProperties = strings.Fields(`command port endpoint hostname hostNames indexName spoolDir includePattern directory
		sink.directory sink.pathManager.prefix hdfs.path hdfs.filePrefix kafka.bootstrap.servers kafka.topic kafka.topics.regex
		kafka.consumer.group.id topic hibernate.connection.url connection.url table custom.query zookeeperQuorum`)
	// listProperties name several things at that address.
	listProperties = []string{"kafka.topics", "ports", "units"}
)

// describe returns a's entry, without state names. Channels has names in their place.
func describe(a *topologies.Agent, t *topologies.Topology) *Agent {
	out := &Agent{Entry: Entry{Name: a.Name}, Topology: t.Name}
	out.ID = a.Identity.ID
	if t.Origin.Files != "" {
		out.Files = hash(t.Origin.Files)
	}
	for _, category := range categories {
		for _, c := range a.ByCategory()[category] {
			if c.Of != "" { // an instance follows its sink
				continue
			}
			d := &Component{Entry: Entry{Name: c.Name}, Category: category, Channels: slices.Clone(c.Channels)}
			d.ID = c.Identity.ID
			d.NestedPaths = c.Identity.NestedPaths
			if c.Kind != nil {
				d.Kind = c.Kind.Name
			}
			d.Settings, d.Endpoints = settingsHash(d.Kind, c.Settings), endpoints(category, d.Kind, c.Settings.Afresh())
			if category == kinds.Channel {
				d.Dirs = dirsHash(c.Settings.Afresh())
			}
			for _, instance := range a.Sinks {
				if category == kinds.Sink && instance.Of == c.Name {
					d.Instances = append(d.Instances, strings.TrimPrefix(instance.Name, c.Name))
				}
			}
			out.Components = append(out.Components, d)
		}
	}
	return out
}

// ReadsJournal reports whether a source in the table has a unit in common with the journald source,
// whether one overlaps because either reads all units, and whether a removed one did any of that.
func (table Table) ReadsJournal(source topologies.Component) (now, partly, formerly bool) {
	units := endpoints(kinds.Source, "journald", source.Settings.Afresh())
	whole := endpoints(kinds.Source, "journald", source.Settings.Afresh().With("units", topologies.Value{}))
	for _, a := range table {
		for _, c := range a.Components {
			same := overlap(c.Endpoints, units)
			switch {
			case c.Kind != "journald", !same && !overlap(c.Endpoints, whole) && !overlap(units, whole):
			case a.Removed || c.Removed:
				formerly = true
			case same:
				now = true
			default:
				partly = true
			}
		}
	}
	return now, partly, formerly
}

var categories = []kinds.Category{kinds.Source, kinds.Channel, kinds.Sink}

// settingsHash leaves out secrets, and the properties that hold names.
func settingsHash(kind string, s topologies.Settings) string {
	lines, values := []string{kind}, s.Values()
	for _, name := range slices.Sorted(maps.Keys(values)) {
		switch v := values[name]; {
		case name == "type", name == "channel", name == "channels", strings.HasPrefix(name, "selector."):
		case PlacedByHost(name, v):
		default:
			lines = append(lines, topologies.MaskForDigest(name, v))
		}
	}
	return hash(lines...)
}

func dirsHash(s topologies.Settings) string {
	checkpoint, _ := s.Value("checkpointDir")
	data, _ := s.Value("dataDirs")
	if checkpoint.Text == "" && data.Text == "" {
		return ""
	}
	return hash(checkpoint.Text, data.Text)
}

// PlacedByHost reports whether v is the path that an edge host gives a source for its own files.
// It ends in AGENT.SOURCE.
func PlacedByHost(property string, v topologies.Value) bool {
	return (property == "positionFile" || property == "status.file.path") && v.Text != "" && v.Pos == topologies.Pos{}
}

func endpoints(category kinds.Category, kind string, s topologies.Settings) (all []string) {
	address := []string{string(category), kind}
	for _, name := range addressProperties {
		if s.Written(name) != "" {
			address = append(address, name, topologies.Redact(strings.TrimSpace(s.String(name))))
		}
	}
	var items []string
	for _, name := range listProperties {
		if s.Written(name) != "" {
			items = append(items, strings.Fields(strings.ReplaceAll(s.String(name), ",", " "))...)
		}
	}
	if kind == "taildir" {
		for _, group := range s.List("filegroups") {
			items = append(items, strings.TrimSpace(s.String("filegroups."+group)))
		}
	}
	if len(items) == 0 && (len(address) > 2 || kind == "journald") { // which reads the machine's journal by default
		items = []string{""}
	}
	for _, item := range items {
		all = append(all, hash(hash(address...), item))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func hash(lines ...string) string {
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(strings.Join(lines, "\n"))))
}
