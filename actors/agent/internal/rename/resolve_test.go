package rename

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

var (
	sourceWord = regexp.MustCompile(`^([\w-]+)\((.*)\)(\*?)>(.+)$`)
	sinkWord   = regexp.MustCompile(`^([\w-]+)(?:\[(.*)\])?>([\w-]+)\((.*)\)(\*?)$`)
)

// parse reads agents like "web: log(a,b)>disk disk>out(t); api: ...". log tails the files a and b into the
// file channel disk, and out writes to the topic t. A star edits a component. in[t] is a topic channel.
func parse(name, text string) *topologies.Topology {
	t := &topologies.Topology{Name: name}
	for agent := range strings.SplitSeq(text, ";") {
		name, words, ok := strings.Cut(strings.TrimSpace(agent), ":")
		if !ok {
			continue
		}
		a := topologies.Agent{Name: name}
		channel := func(name, topic string) {
			if _, has := a.Channel(name); has {
				return
			}
			c := component(kinds.Channel, "file", name, "", map[string]string{})
			if topic != "" {
				c = component(kinds.Channel, "topic", name, "", map[string]string{"topic": topic})
			}
			a.Channels = append(a.Channels, c)
		}
		for _, word := range strings.Fields(words) {
			if m := sinkWord.FindStringSubmatch(word); m != nil {
				channel(m[1], m[2])
				a.Sinks = append(a.Sinks, component(kinds.Sink, "kafka", m[3], m[5], map[string]string{"kafka.topic": m[4]}, m[1]))
				continue
			}
			m := sourceWord.FindStringSubmatch(word)
			values := map[string]string{"filegroups": strings.ReplaceAll(m[2], ",", " ")}
			for file := range strings.SplitSeq(m[2], ",") {
				values["filegroups."+file] = "/logs/" + file
			}
			for name := range strings.SplitSeq(m[4], ",") {
				channel(name, "")
			}
			a.Sources = append(a.Sources, component(kinds.Source, "taildir", m[1], m[3], values, strings.Split(m[4], ",")...))
		}
		t.Agents = append(t.Agents, a)
	}
	return t
}

func component(category kinds.Category, kind, name, edit string, values map[string]string, channels ...string) topologies.Component {
	if edit != "" {
		values["batchSize"] = "7"
	}
	maps.DeleteFunc(values, func(_, value string) bool { return value == "" })
	s := topologies.SettingsOf(category, kind, values)
	return topologies.Component{Name: name, Kind: s.Kind(), Settings: s, Channels: channels}
}

// states lists the state names that differ from the names, like "nginx=web nginx/access=log".
func states(t *topologies.Topology) string {
	var all []string
	for _, a := range t.Agents {
		if a.StateName() != a.Name {
			all = append(all, a.Name+"="+a.StateName())
		}
		for _, c := range slices.Concat(a.Sources, a.Channels, a.Sinks) {
			if c.StateName() != c.Name {
				all = append(all, a.Name+"/"+c.Name+"="+c.StateName())
			}
		}
	}
	return strings.Join(all, " ")
}

// resolve also checks what holds for every table, and passes it through its stored form.
func resolve(t *testing.T, table Table, next *topologies.Topology, busy ...string) Result {
	t.Helper()
	before := encode(t, table)
	r := table.Resolve(next, busy)
	stored := encode(t, r.Table)
	if encode(t, table) != before {
		t.Fatal("Resolve has changed its table")
	}
	r.Table = nil
	if err := json.Unmarshal([]byte(stored), &r.Table); err != nil || !r.Table.Valid() {
		t.Fatalf("the table is not valid (%v): %s", err, stored)
	}
	if again := r.Table.Resolve(next, busy); encode(t, again.Table) != stored || len(again.Warnings) > 0 {
		t.Fatalf("a restart changes the table, or warns of %v:\n%s\n%s", again.Warnings, stored, encode(t, again.Table))
	}
	return r
}

func encode(t *testing.T, table Table) string {
	t.Helper()
	text, err := json.Marshal(table)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

const (
	web = "web: log(a)>disk disk>out(t)"
	two = "web: r1(a)>c1 c1>k1(t) r2(b)>c2 c2>k2(u)"

	fanOut = "web: r(a)>c1,c2 c1>k1(t) c2>k2(u)"
)

func TestStateFollowsARenameAndNothingElse(t *testing.T) {
	for name, c := range map[string]struct {
		versions     []string
		want, warned string // of the last version
	}{
		"the first run":            {[]string{web}, "", ""},
		"an edit":                  {[]string{web, "web: log(b)*>disk disk>out(u)*"}, "", ""},
		"a source":                 {[]string{web, "web: nginx(a)>disk disk>out(t)"}, "web/nginx=log", ""},
		"a channel":                {[]string{web, "web: log(a)>spool spool>out(t)"}, "web/spool=disk", ""},
		"a sink":                   {[]string{web, "web: log(a)>disk disk>kafka(t)"}, "web/kafka=out", ""},
		"an agent":                 {[]string{web, "front: log(a)>disk disk>out(t)"}, "front=web", ""},
		"everything":               {[]string{web, "x: r(a)>c c>k(t)"}, "x=web x/r=log x/c=disk x/k=out", ""},
		"everything, edited":       {[]string{web, "x: r(a,b)*>c c>k(t)*"}, "x=web x/r=log x/c=disk x/k=out", ""},
		"twice":                    {[]string{web, "web: r(a)>disk disk>out(t)", "web: s(a)>disk disk>out(t)"}, "web/s=log", ""},
		"and back":                 {[]string{web, "x: r(a)>c c>k(t)", web}, "", ""},
		"a sink and its topic":     {[]string{web, "web: log(a)>disk disk>k(u)"}, "web/k=out", ""},
		"an agent and its topic":   {[]string{web, "x: log(a)>disk disk>out(u)"}, "x=web", ""},
		"a channel without a sink": {[]string{"web: log(a)>disk", "web: log(a)>c c>out(t)"}, "web/c=disk", ""},
		"a topic channel":          {[]string{"lake: in[t]>k(u)", "x: c[t]>out(u)*"}, "x=lake x/c=in x/out=k", ""},
		"two of each":              {[]string{two, "web: s2(b)*>d2 d2>l2(u) s1(a)*>d1 d1>l1(t)"}, "web/s2=r2 web/s1=r1 web/d2=c2 web/d1=c1 web/l2=k2 web/l1=k1", ""},
		"two that differ only in their channels": {
			[]string{"web: r1(a)>c1 c1>k1(t) r2(a)>c2 c2>k2(u)", "web: s1(a)*>c1 c1>k1(t) s2(a)*>c2 c2>k2(u)"}, "web/s1=r1 web/s2=r2", ""},
		"two channels to one topic": {
			[]string{"web: r1(a)>c1 c1>k1(t) r2(b)>c2 c2>k2(t)", "web: r1(a)*>d1 d1>l1(t) r2(b)*>d2 d2>l2(t)"}, "web/d1=c1 web/d2=c2 web/l1=k1 web/l2=k2", ""},

		"a swap of sources":         {[]string{two, "web: r2(a)>c1 c1>k1(t) r1(b)>c2 c2>k2(u)"}, "web/r2=r1 web/r1=r2", ""},
		"a swap of channels":        {[]string{two, "web: r1(a)>c2 c2>k1(t) r2(b)>c1 c1>k2(u)"}, "web/c2=c1 web/c1=c2", ""},
		"a swap of sinks":           {[]string{two, "web: r1(a)>c1 c1>k2(t) r2(b)>c2 c2>k1(u)"}, "web/k2=k1 web/k1=k2", ""},
		"a swap with an edit":       {[]string{two, "web: r2(a)*>c2 c2>k1(t) r1(b)*>c1 c1>k2(u)"}, "web/r2=r1 web/r1=r2 web/c2=c1 web/c1=c2", ""},
		"a swap of agents":          {[]string{"a: r(a)>c c>k(t); b: r(b)>c c>k(t)", "b: r(a)*>c c>k(t); a: r(b)>c c>k(t)*"}, "b=a a=b", ""},
		"sinks that swap channels":  {[]string{two, "web: r1(a)>c1 c2>k1(t) r2(b)>c2 c1>k2(u)"}, "", ""},
		"the old name is reused":    {[]string{web, "web: nginx(a)>disk log(b)>disk disk>out(t)"}, "web/nginx=log web/log=log_2", ""},
		"later":                     {[]string{web, "x: log(a)>disk disk>out(t)", "x: log(a)>disk disk>out(t); web: r(b)>c c>k(u)"}, "x=web web=web_2", ""},
		"the name of a removed one": {[]string{two, "web: r1(b)>c1 c1>k1(u)"}, "web/r1=r2 web/c1=c2 web/k1=k2", "web/channel/c1"},
		"which then returns":        {[]string{two, "web: r1(b)>c1 c1>k1(u)", two}, "", ""},

		"sinks get each other's topics":              {[]string{two, "web: r1(a)>c1 c1>k1(u) r2(b)>c2 c2>k2(t)"}, "", ""},
		"a sink gets another's topic":                {[]string{two, "web: r1(a)>c1 c1>k1(u) r2(b)>c2 c2>k2(v)"}, "", ""},
		"a swap of one source's channels":            {[]string{fanOut, "web: r(a)*>c1,c2 c2>k1(t) c1>k2(u)"}, "web/c1=c2 web/c2=c1", ""},
		"one of them takes the other's name":         {[]string{fanOut, "web: r(a,b)>c1 c1>k1(u)"}, "web/c1=c2 web/k1=k2", "web/channel/c1"},
		"the second reader takes the first's name":   {[]string{"a: in[t]>k(u); b: in[t]>k(v)", "a: in[t]>k(v)*"}, "a=b", ""},
		"a channel's name goes to a new destination": {[]string{web, "web: log(a)*>disk,c c>out(t) disk>k(u)"}, "web/disk=disk_2 web/c=disk", ""},
		"sinks without a known destination":          {[]string{"try: r(a)>c c>k()", "", "web: r(a)>c c>k()*"}, "", ""},
		"a source returns under another name":        {[]string{two, "web: r1(a)>c1 c1>k1(t) c2>k2(u)", "web: r1(a)>c1 c1>k1(t) s(b)>c2 c2>k2(u)"}, "", "web/source/s"},

		"a second reader":           {[]string{web, web + " copy(a)>c c>k(u)"}, "", ""},
		"a removed source returns":  {[]string{two, "web: r1(a)>c1 c1>k1(t)", two}, "", ""},
		"after the agent drained":   {[]string{web, "web: disk>out(t)", "", "x: r(a)>disk disk>out(t)"}, "x=web x/r=log", ""},
		"after an undeployment":     {[]string{web, "x: r(a)>c c>k(t)", "", "x: s(a)>c c>k(t)"}, "x=web x/s=log x/c=disk x/k=out", ""},
		"an unrelated agent":        {[]string{web, "db: r(b)>c c>k(u)"}, "", "web/channel/disk"},
		"a source with other files": {[]string{web, "web: r(b)>disk disk>out(t)"}, "", "web/source/r"},
		"a split source":            {[]string{"web: log(a,b)>c c>k(t)", "web: x(a)>c y(b)>c c>k(t)"}, "", "web/source/x web/source/y"},
		"a file changes its source": {[]string{"web: log(a,b)>c c>k(t)", "web: log(a)>c y(b)>c c>k(t)"}, "", "web/source/y"},
		"merged sources":            {[]string{"web: x(a)>c y(b)>c c>k(t)", "web: log(a,b)>c c>k(t)"}, "", "web/source/log"},
		"merged channels":           {[]string{two, "web: r1(a)>c c>k1(t) r2(b)>c c>k2(u)"}, "", "web/channel/c1 web/channel/c2 web/source/r1 web/source/r2"},
		"twins":                     {[]string{"web: r(a)>c c>k1(t) c>k2(t)", "web: r(a)>c c>l1(t) c>l2(t)"}, "", "web/sink/l1 web/sink/l2"},
		"another destination":       {[]string{web, "web: log(a)>c c>k(u)"}, "", "web/channel/disk web/source/log"},
		"another lake":              {[]string{"lake: in[t]>k(u)", "lake: c[t]>out(v)"}, "", "lake/channel/c"},
		"two heirs of an agent":     {[]string{web, "x: log(a)>disk disk>out(t); y: log(a)>disk disk>out(t)"}, "", "web/channel/disk x/sink/out x/source/log y/sink/out y/source/log"},
		"a source changes its agent": {
			[]string{"x: r(a)>c s(b)>c c>k(t); y: r(d)>c c>k(t)", "x: r(a)>c c>k(t); y: r(d)>c s(b)>c c>k(t)"}, "", "y/source/s"},
	} {
		t.Run(name, func(t *testing.T) {
			var r Result
			for _, version := range c.versions {
				r = resolve(t, r.Table, parse("t", version))
			}
			if got := states(r.Topology); got != c.want {
				t.Errorf("states %q, want %q", got, c.want)
			}
			warned := strings.ReplaceAll(strings.Join(slices.Sorted(maps.Keys(r.Warnings)), " "), "agent/", "")
			if warned != c.warned {
				t.Errorf("warnings of %q, want of %q: %v", warned, c.warned, r.Warnings)
			}
		})
	}
}

func TestStatePassesBetweenTopologiesOnlyWhereThatIsSafe(t *testing.T) {
	const renamed = "x: r(a)>disk disk>out(t)"
	file := func(path, text string, others ...string) *topologies.Topology {
		t := parse("flume", text)
		t.Origin = topologies.Origin{Files: path, OtherAgents: others}
		return t
	}
	for name, c := range map[string]struct {
		steps []*topologies.Topology
		want  string
	}{
		"a file is edited":            {[]*topologies.Topology{file("/a", web), file("/a", renamed)}, "x=web x/r=log"},
		"another file":                {[]*topologies.Topology{file("/a", web), file("/b", renamed)}, ""},
		"another file, later":         {[]*topologies.Topology{file("/a", web), file("/a", ""), file("/b", renamed)}, ""},
		"another file's components":   {[]*topologies.Topology{file("/a", web), file("/b", "web: r(a)>c c>out(u)")}, ""},
		"a copy with new names":       {[]*topologies.Topology{file("/a", web), file("/b", "web: r(a)>c c>k(t)")}, "web/r=log web/c=disk web/k=out"},
		"a file is moved":             {[]*topologies.Topology{file("/a", web), file("/a", renamed), file("/b", renamed)}, "x=web x/r=log"},
		"another agent of the file":   {[]*topologies.Topology{file("/a", web, "x"), file("/a", renamed, "web")}, ""},
		"a file becomes a deployment": {[]*topologies.Topology{file("/a", web), parse("flume", renamed)}, "x=web x/r=log"},
		"a file beside a deployment":  {[]*topologies.Topology{parse("t", web), parse("t", ""), file("/a", renamed)}, ""},
		"an agent moves":              {[]*topologies.Topology{parse("t", web), parse("t", renamed), parse("t", ""), parse("u", renamed)}, "x=web x/r=log"},
		"and is renamed":              {[]*topologies.Topology{parse("t", web), parse("t", ""), parse("u", renamed)}, "x=web x/r=log"},
		"it is still deployed":        {[]*topologies.Topology{parse("t", web), parse("u", renamed)}, ""},
	} {
		var r Result
		for _, step := range c.steps {
			r = resolve(t, r.Table, step)
		}
		if got := states(r.Topology); got != c.want {
			t.Errorf("%s: states %q, want %q", name, got, c.want)
		}
	}
}

func TestAnAgentThatRepeatsOneOfAnotherTopologyIsWarnedOf(t *testing.T) {
	running := resolve(t, nil, parse("t", web)).Table
	removed := resolve(t, running, parse("t", "")).Table
	for want, r := range map[string]Result{
		"remove it from its topology first": resolve(t, running, parse("u", "x: r(a)>c c>k(t)"), "web"),
		"the same sources and sinks first":  resolve(t, removed, parse("u", "x: r(a,b)>c c>k(t)")),
	} {
		if got := r.Warnings["agent/x/source/r"]; len(r.Warnings) != 1 || !strings.Contains(got, want) {
			t.Errorf("warnings %v, want one with %q", r.Warnings, want)
		}
	}
	if r := resolve(t, running, parse("u", "x: r(a)>c c>k(u)"), "web"); len(r.Warnings) > 0 {
		t.Errorf("another destination has the warnings %v", r.Warnings)
	}
}

// deployed returns the versions as a cluster sends them to its hosts.
func deployed(t *testing.T, versions ...string) (sent []*topologies.Topology) {
	var r Result
	for _, text := range versions {
		r = resolve(t, r.Table, parse("t", text))
		version := parse("t", text)
		version.SetIDs(r.Topology.IDs())
		sent = append(sent, version)
	}
	return sent
}

func TestAHostFollowsItsCluster(t *testing.T) {
	v := deployed(t, web, "x: r(a)>c c>k(t)", "x: r(b)>c c>k(u)", "x: s(b)>c r(d)>c c>k(u)")
	both := deployed(t, web+"; prod: log(a)>disk disk>out(u); eu: log(a)>disk disk>out(t)")[0]
	only := func(i int) *topologies.Topology { return &topologies.Topology{Name: "t", Agents: both.Agents[i : i+1]} }
	for name, c := range map[string]struct {
		seen []*topologies.Topology
		want string
	}{
		"it has missed versions":         {[]*topologies.Topology{v[0], v[3]}, "x=web x/s=log x/c=disk x/k=out"},
		"it goes back to its stable one": {[]*topologies.Topology{v[0], v[3], v[0]}, ""},
		"it ran an older release":        {[]*topologies.Topology{v[1], v[3]}, "x/s=r x/r=r_2"},
		"it moves to another cluster":    {[]*topologies.Topology{v[0], v[1], deployed(t, "x: r(a)>c c>k(t)")[0]}, "x=web x/r=log x/c=disk x/k=out"},
		"new labels, the same work":      {[]*topologies.Topology{only(0), only(2)}, "eu=web"},
		"new labels, another topic":      {[]*topologies.Topology{only(0), only(1)}, ""},
	} {
		var r Result
		for _, version := range c.seen {
			r = resolve(t, r.Table, version)
		}
		if got := states(r.Topology); got != c.want {
			t.Errorf("%s: states %q, want %q", name, got, c.want)
		}
		if got, want := r.Topology.IDs(), c.seen[len(c.seen)-1].IDs(); !maps.Equal(got, want) {
			t.Errorf("%s: IDs %v, want the cluster's %v", name, got, want)
		}
	}
}

func TestTheStateOfARunningAgentIsNotTaken(t *testing.T) {
	moved := deployed(t, web, "x: log(a)>disk disk>out(t)")[1]
	moved.Name = "u"
	table := resolve(t, nil, parse("t", web)).Table
	if got := states(resolve(t, table, moved, "web").Topology); got != "" {
		t.Errorf("while it runs: states %q, want none", got)
	}
	if got := states(resolve(t, table, moved).Topology); got != "x=web" {
		t.Errorf("once it has stopped: states %q, want x=web", got)
	}
}

func TestAnyPermutationOfNamesKeepsEachPipelineWithItsState(t *testing.T) {
	seed := rand.Uint64()
	random := rand.New(rand.NewPCG(seed, 0))
	var r Result
	var first []string
	for range 20 {
		agents, names := random.Perm(3), random.Perm(7)
		edit := []string{"", "*"}[random.IntN(2)]
		var text string
		for a := range 2 {
			text += fmt.Sprintf("a%d:", agents[a])
			for i := range 3 {
				text += fmt.Sprintf(" n%d(f%d%d)%s>n%d n%[5]d>n%d(t)", names[i], a, i, edit, names[i+1], names[i+3])
			}
			text += ";"
		}
		r = resolve(t, r.Table, parse("t", text))
		var got []string
		for _, a := range r.Topology.Agents {
			for _, c := range slices.Concat(a.Sources, a.Channels, a.Sinks) {
				got = append(got, a.StateName()+"/"+c.StateName())
			}
		}
		if first == nil {
			first = got
		}
		if !slices.Equal(got, first) || len(r.Warnings) > 0 {
			t.Fatalf("seed %d: %s has the states %v, want %v; warnings: %v", seed, text, got, first, r.Warnings)
		}
	}
}

func TestInstancesFollowTheirSink(t *testing.T) {
	next := parse("t", "web: log(a)>disk disk>k(t)")
	next.Expand(topologies.Scaled{"web/k": 2})
	if got := states(resolve(t, resolve(t, nil, parse("t", web)).Table, next).Topology); got != "web/k=out web/k-2=out-2" {
		t.Errorf("states %q", got)
	}
}

func TestSecretsAreNotHashed(t *testing.T) {
	hashes := func(secret string) string {
		s := topologies.SettingsOf(kinds.Source, "sql", map[string]string{
			"hibernate.connection.url": "jdbc:mysql://u:" + secret + "@db/x?password=" + secret, "hibernate.connection.password": secret,
		})
		return fmt.Sprint(settingsHash("sql", s), endpoints(kinds.Source, "sql", s))
	}
	if one, other := hashes("hunter2"), hashes("swordfish"); one != other {
		t.Errorf("the hashes depend on a password: %s and %s", one, other)
	}
}

func TestATableForgetsItsOldestRemovedAgents(t *testing.T) {
	var table Table
	for i := range maxRemoved {
		name := fmt.Sprint("a", i)
		table = append(table, &Agent{Entry: Entry{Name: name, Identity: topologies.Identity{ID: name, State: name}, Removed: true}})
	}
	table = resolve(t, resolve(t, table, parse("t", web)).Table, parse("t", "")).Table
	if len(table) != maxRemoved || table.Agent("web") == nil || table.Agent(fmt.Sprint("a", maxRemoved-1)) != nil {
		t.Errorf("%d agents are left, the first is %s and the last %s", len(table), table[0].Name, table[len(table)-1].Name)
	}
}

func TestASinkWithANewNameAndDirectoryBeginsANewLake(t *testing.T) {
	lake := func(sink, path string) *topologies.Topology {
		topology := parse("shop", "web: log(a)>disk")
		topology.Agents[0].Sinks = []topologies.Component{component(kinds.Sink, "hdfs", sink, "", map[string]string{"hdfs.path": path}, "disk")}
		return topology
	}
	first := resolve(t, nil, lake("out", "file:///lake/orders"))
	for path, want := range map[string]string{"file:///lake/orders": "web/next=out", "file:///lake/sales": ""} {
		r := resolve(t, first.Table, lake("next", path))
		if warned := len(r.Warnings) > 0; warned != (want == "") {
			t.Errorf("a renamed sink that writes to %s gets the warnings %v", path, r.Warnings)
		}
		if got := states(r.Topology); got != want {
			t.Errorf("a renamed sink that writes to %s has the states %q, want %q", path, got, want)
		}
	}
}
