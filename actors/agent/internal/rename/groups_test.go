package rename

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// relays is parse for YAML with kafka sources: in(x) reads the topic x.
func relays(name, text string) *topologies.Topology {
	t := parse(name, text)
	t.Named = true
	for i := range t.Agents {
		a := &t.Agents[i]
		a.OwnGroups = true
		for j, c := range a.Sources {
			a.Sources[j] = component(kinds.Source, "kafka", c.Name, "", map[string]string{"kafka.topics": c.Settings.String("filegroups")}, c.Channels...)
		}
	}
	return t
}

func unnamedFile(path, text string) *topologies.Topology {
	t := relays("topology", text)
	t.Named, t.Origin.Files = false, path
	return t
}

func groupsOf(r Result) string {
	var all []string
	for _, a := range r.Topology.Agents {
		for _, c := range a.Sources {
			all = append(all, c.SettingsWithGroup().String(topologies.GroupProperty))
		}
	}
	return strings.Join(all, " ")
}

func expectGroups(t *testing.T, when string, r Result, want string) {
	t.Helper()
	if got := groupsOf(r); got != want {
		t.Errorf("%s: the groups are %q, want %q", when, got, want)
	}
}

const relay = "a: in(src)>c c>out(x)"

func TestAReaderKeepsTheGroupThatItBeganIn(t *testing.T) {
	for group, table := range map[string]Table{
		"flume":            ranEarlier(relays("shop", relay)),
		"sluice.shop.a.in": Table{}.Resolve(relays("shop", relay), nil).Table,
	} {
		for next, want := range map[string]string{
			relay:                              group,
			"b: from(src)>d d>to(x)":           group,
			"a: in(src,more)>c c>out(y)":       group,
			relay + " twin(src)>c":             group + " " + group,
			relay + " second(src)>d d>copy(y)": group + " sluice.shop.a.second",
			relay + "; b: in(src)>c c>out(y)":  group + " sluice.shop.b.in",
		} {
			first := table.Resolve(relays("shop", next), nil)
			expectGroups(t, next, first, want)
			undeployed := first.Table.Resolve(relays("shop", ""), nil).Table
			expectGroups(t, next+", deployed again", undeployed.Resolve(relays("shop", next), nil), want)

			sent := relays("shop", next)
			sent.SetIDs(first.Topology.IDs())
			expectGroups(t, next+", on another node", Table{}.Resolve(sent, nil), want)
		}
		undeployed := table.Resolve(relays("shop", ""), nil).Table
		expectGroups(t, "moved to another topology", undeployed.Resolve(relays("store", relay), nil), group)
		expectGroups(t, "another pipeline with its names", undeployed.Resolve(relays("billing", "a: in(src)>c c>out(y)"), nil), "sluice.billing.a.in")
	}
}

func TestFilesOfOneBaseNameShareAGroupOnlyIfTheyAreOnePipeline(t *testing.T) {
	first := groupsOf(Table{}.Resolve(unnamedFile("/shop", relay), nil))
	expectGroups(t, "a copy on another host", Table{}.Resolve(unnamedFile("/etc/shop", relay), nil), first)
	if other := groupsOf(Table{}.Resolve(unnamedFile("/shop", "a: in(src)>c c>out(y)"), nil)); other == first {
		t.Errorf("pipelines with different sinks are both in the group %s", first)
	}
}

func TestFlumesGroupIsForWhatMayHaveItsOffsetsThere(t *testing.T) {
	conf := relays("flume", relay)
	conf.Agents[0].OwnGroups = false
	ranAsConf := Table{}.Resolve(conf, nil)
	expectGroups(t, "a flume.conf", ranAsConf, "flume")
	expectGroups(t, "rewritten as YAML", ranAsConf.Table.Resolve(relays("flume", relay), nil), "flume")
	expectGroups(t, "a file in a store without a list", Table{}.ResolvePartial(unnamedFile("/shop", relay), nil), "flume")
	expectGroups(t, "a new deployment there", Table{}.ResolvePartial(relays("shop", relay), nil), "sluice.shop.a.in")
}

func TestAGroupIsNoRename(t *testing.T) {
	if renames := (Table{}).Resolve(relays("shop", relay), nil).Topology.IDs().Renames(); len(renames) > 0 {
		t.Errorf("got the renames %v, want none", renames)
	}
}
