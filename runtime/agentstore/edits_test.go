//go:build long

package agentstore_test

import (
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/runtime/agentstore"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
)

// flows writes a configuration. A flow is NAME for a memory channel, or NAME:CHECKPOINTDIR:DATADIRS
// for a file channel, and may end in >HOST for its sink. Names that begin with "journal" read that unit.
func flows(t *testing.T, home, file string, flows []string) agentstore.Request {
	var names, lines []string
	for _, flow := range flows {
		flow, host, _ := strings.Cut(flow, ">")
		parts := strings.Split(flow, ":")
		name := parts[0]
		names = append(names, name)
		add := func(category string, properties ...string) {
			for _, p := range properties {
				if !strings.HasSuffix(p, "=") {
					lines = append(lines, fmt.Sprintf("a1.%s.%s.%s", category, name, p))
				}
			}
		}
		if strings.HasPrefix(name, "journal") {
			add("sources", "type=journald", "units="+name, "channels="+name)
		} else {
			add("sources", "type=spooldir", "spoolDir=/"+name, "channels="+name)
		}
		if len(parts) == 1 {
			add("channels", "type=memory")
		} else {
			add("channels", "type=file", "checkpointDir="+parts[1], "dataDirs="+parts[2])
		}
		add("sinks", "type=avro", "hostname=h"+host, "port=4141", "channel="+name)
	}
	lines = append(lines, fmt.Sprintf("a1.sources=%[1]s\na1.channels=%[1]s\na1.sinks=%[1]s", strings.Join(names, " ")))
	must(t, os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600))
	def, err := deploy.ReadDefinition(deploy.Definition{Agent: "a1"}, file)
	must(t, err)
	top, faults := daemon.Load(def, daemon.LoadOptions{})
	if top == nil || topologies.Failed(faults, "a1") {
		t.Fatal(faults)
	}
	return agentstore.Request{Agent: &top.Agents[0], Definition: def, Home: home, Log: slog.New(slog.DiscardHandler)}
}

var choice = regexp.MustCompile(`--data (\S+)\n`)

// ownerOfFifthRelease is a step that leaves a store as da169a4f did: without its directories, or a record of itself.
func ownerOfFifthRelease(store string) string {
	return `$ rm -r .flume/sluice/.stores; sed -i.old 's/"dirs"/"x"/' ` + store + "/agents/a1/owner.json"
}

// A step is "$ COMMAND", "backlog" for events in the last store, or "FILE FLOW... = STORE [PLACE]".
// Stores are numbered as they are made. Before STORE, "first" or "last" expects a refusal and takes that choice.
func TestAnOperatorsEdits(t *testing.T) {
	for name, steps := range map[string][]string{
		"memory to file channel and back":      {"f journal = 1", "f journal:ck:data = 1 data/sluice-a1", "f journal = 1 .flume/sluice/a1"},
		"only dataDirs":                        {"f a::data = 1 data/sluice-a1", "$ rm -r data", "f a::data = 2 data/sluice-a1"},
		"dataDirs in checkpointDir":            {"f a:ck:ck/data = 1 ck.sluice"},
		"dataDirs added and removed":           {"f a:ck: = 1 ck.sluice", "f a:ck:data = 1 data/sluice-a1", "f a:ck: = 1 ck.sluice"},
		"one of dataDirs is missing":           {"$ mkdir two", "f a:ck:one,two = 1 two/sluice-a1"},
		"dataDirs edited":                      {"f a:ck:data = 1", "backlog", "f a:ck:big = 1 big/sluice-a1"},
		"dataDirs moved":                       {"f a:ck:data = 1", "backlog", "$ mv data big", "f a:ck:big = 1 big/sluice-a1"},
		"both directories copied":              {"f a:ck:data = 1", "backlog", "$ cp -a data big; cp -a ck ck2", "f a:ck2:big = 1 big/sluice-a1"},
		"both edited":                          {"f a:ck:data = 1", "f a:ck2:big = 2 big/sluice-a1"},
		"both edited, backlog kept":            {"f a:ck:data = 1", "backlog", "f a:ck2:big = first 1"},
		"both edited, backlog left":            {"f a:ck:data = 1", "backlog", "f a:ck2:big = last 2 big/sluice-a1"},
		"channel cleared":                      {"f a:ck:data = 1", "backlog", "$ rm -r ck/* data/*", "f a:ck:data = 2 data/sluice-a1"},
		"checkpoint deleted":                   {"f a:ck:data = 1", "$ rm -r ck", "f a:ck:data = 1"},
		"one of two channels cleared":          {"f a:ck:data = 1", "f a:ck:data b:ck2:data2 = 1 data.sluice", "$ rm -r ck data", "f a:ck:data b:ck2:data2 = 1"},
		"split":                                {"f a b = 1", "g a = 2", "h b = 3"},
		"split with a backlog":                 {"f a:: b:: = 1", "backlog", "g a:: = first 1", "h b:: = 2"},
		"split with a journal":                 {"f a journal = 1", "g a = 2", "h journal = first 1"},
		"a journal split off":                  {"f a journal = 1", "f a = 1", "g journal = first 1", "f a = 2"},
		"split by directories":                 {"f a:c1:d1 b:c2:d2 = 1", "g a:c1:d1 = 1 d1.sluice", "h b:c2:d2 = 2 d2/sluice-a1", "g a:c1:d1 = 1"},
		"split, the second starts first":       {"f a:c1: b:c2: = 1", "f b:c2: = 1 c2.sluice", "g a:c1: = 2 c1.sluice", "f b:c2: = 1"},
		"merge":                                {"f a = 1", "g b = 2", "f a b = 1"},
		"merge with a journal":                 {"f a = 1", "g journal = 2", "f a journal = first 2"},
		"merge by directories":                 {"f a:c1:d1 = 1", "g b:c2:d2 = 2", "h a:c1:d1 b:c2:d2 = 2"},
		"merge with a backlog":                 {"f a:c1:d1 = 1", "backlog", "g b:c2:d2 = 2", "h a:c1:d1 b:c2:d2 = first 1", "h a:c1:d1 b:c2:d2 = 1 d1.sluice"},
		"moved, with a new sink":               {"f a:: = 1", "backlog", "$ rm f", "g a::>new = first 1"},
		"moved, with a new source":             {"f a:: = 1", "backlog", "$ rm f", "g b:: = first 1"},
		"other units of the journal":           {"f journal = 1", "g journal2 = 2", "f journal = 1"},
		"two journals merged":                  {"f journal = 1", "g journal2 = 2", "f journal journal2 = last 1"},
		"only dataDirs, edited":                {"f a::data = 1", "backlog", "f a::big = 1 big/sluice-a1"},
		"a copy with its own directories":      {"f a:: = 1", "g a:ck:data = 2", "f a:: = 1"},
		"likewise, after an upgrade":           {"f a:ck: = 1", `$ sed -i.old 's/"dirs"/"x"/' ck.sluice/agents/a1/owner.json`, "g a:ck2:data = 2", "f a:ck: = 1 ck.sluice"},
		"an upgrade, then a file channel":      {"f journal = 1", ownerOfFifthRelease(".flume/sluice/a1"), "f journal:ck:data = 1 data/sluice-a1"},
		"an upgrade with dataDirs":             {"f a:: = 1", ownerOfFifthRelease(".flume/sluice/a1"), "f a::data = 1 .flume/sluice/a1", "f a::data = 1 .flume/sluice/a1"},
		"an upgrade, then other dataDirs":      {"f a:ck: = 1", ownerOfFifthRelease("ck.sluice"), "f a:ck:data = 1 ck.sluice", "f a:ck:big = 1 big/sluice-a1"},
		"two agents in one dataDirs":           {"f a:c1:data = 1", "g b:c2:data = 2", "f a:c1:data = 1", "g b:c2:data = 2"},
		"agents rendered to one path":          {"f a:c1:d1 = 1", "backlog", "f b:c2:d2 = 2", "f a:c1:d1 = 1"},
		"a failed move is repeated":            {"f a:ck:data = 1", "$ mkdir -p big/sluice-a1/x", "f a:ck:big = 1 data/sluice-a1", "$ rm -r big", "f a:ck:big = 1 big/sluice-a1"},
		"an interrupted move":                  {"f a = 1", "$ mkdir data; cp -a .flume/sluice/a1 data/sluice-a1.copied", "f a:ck:data = 1 data/sluice-a1", "$ test ! -e .flume/sluice/a1"},
		"a backlog for another agent":          {"f a:s/ck:s/data = 1", "backlog", "$ mv s old", "f a:s/ck:s/data = 2", "g b:old/ck:old/data = 1"},
		"a copy from before a kill":            {"f a:x/ck:x/data = 1", "$ touch -t 202001010000 x/data/*/witness; cp -a x y; touch -t 202101010000 x/data/sluice-a1/badger/1.mem", "f a:y/ck:y/data = last 1 y/data/sluice-a1"},
		"an edit to a copy, reverted":          {"f a:ck:data = 1", "$ cp -a data big", "f a:ck:big = 1 big/sluice-a1", "$ touch -t 202001010000 data/*/witness", "f a:ck:data = last 1 data/sluice-a1"},
		"dataDirs is not writable yet":         {"f a:ck:data = 1", "f a:ck:/proc/sys/big = 1 data/sluice-a1", "f a:ck:big = 1 big/sluice-a1"},
		"to a memory channel, with a namesake": {"g a = 1", "f journal:ck:data = 2", "f journal = 2", "$ rm -r ck data", "f journal = 2"},
		"to a memory channel, after a failure": {"f a:ck:data = 1", "$ mkdir -p .flume/sluice/a1/x", "f a = 1 data/sluice-a1", "$ rm -r .flume/sluice/a1", "f a = 1 .flume/sluice/a1"},
		"a store set aside":                    {"f a = 1", "$ mv .flume/sluice/a1 .flume/sluice/a1_old", "f a = 2"},
	} {
		t.Run(name, func(t *testing.T) {
			o := operator{home: enterHome(t)}
			for _, step := range steps {
				if command, ok := strings.CutPrefix(step, "$ "); ok {
					must(t, exec.Command("sh", "-ec", command).Run())
				} else if step == "backlog" {
					stage(t, o.last)
				} else {
					o.start(t, step)
				}
			}
		})
	}
}

type operator struct {
	home, last string
	ids        []string // of the stores, oldest first
}

func (o *operator) start(t *testing.T, step string) {
	t.Log(step)
	given, wanted, _ := strings.Cut(step, " = ")
	words, want := strings.Fields(given), strings.Fields(wanted)
	r := flows(t, o.home, words[0], words[1:])
	once := r
	if which := slices.Index([]string{"first", "last"}, want[0]); which >= 0 {
		choices := choice.FindAllStringSubmatch(guess(t, r), -1)
		if len(choices) != 2 {
			t.Fatalf("got %s, want two choices", guess(t, r))
		}
		once.Data, want = strings.Trim(choices[which][1], "'"), want[1:]
	}
	o.last = run(t, once)
	_, err := agent.OpenIdentities(o.last, nil).Claim(&topologies.Topology{Agents: []topologies.Agent{*r.Agent}}, nil)
	id, err2 := os.ReadFile(o.last + "/id")
	must(t, err, err2)
	if !slices.Contains(o.ids, string(id)) {
		o.ids = append(o.ids, string(id))
	}
	got := []string{fmt.Sprint(slices.Index(o.ids, string(id)) + 1), strings.TrimPrefix(o.last, o.home+"/")}
	if !slices.Equal(got[:len(want)], want) {
		t.Fatalf("got store %s, want %s", got, want)
	}
	if next := guess(t, r); next != o.last {
		t.Fatalf("the next start gets %s, want %s", next, o.last)
	}
}

func TestAnUnmountedDataDiskStopsTheAgent(t *testing.T) {
	r := flows(t, enterHome(t), "f", []string{"a:ck:data"})
	run(t, r)
	must(t, os.Rename("data", "unmounted"))
	if got := guess(t, r); !strings.Contains(got, "is missing") {
		t.Errorf("got %s, want that the store is missing", got)
	}
}

func TestADiskOfDataDirsThatStaysUnusedIsNamed(t *testing.T) {
	s := start(t, flows(t, enterHome(t), "f", []string{"a:c1:d1", "b:c2:/dev/nowhere"}))
	if len(s.Warnings) != 1 || s.Warnings[0].Code != "SL0552" || !strings.Contains(s.Warnings[0].Message, "channel b") {
		t.Errorf("got %v, want SL0552 for channel b", s.Warnings)
	}
}

func TestAStartNamesWhatAnEditLeavesOnDisk(t *testing.T) {
	for _, c := range []struct{ command, file, flow, want string }{
		{"mkdir big; cp -a data/* big; mv data/sluice-a1 data/sluice-a1.moved", "f", "a:ck:big", "data/sluice-a1.moved"},
		{"rm f; cd data/sluice-a1; mkdir -p " + deadletter.Dir + "/a1; echo {} >" + deadletter.Dir + "/a1/a.jsonl", "g", "a:ck2:big", "dead letters"},
	} {
		home := enterHome(t)
		run(t, flows(t, home, "f", []string{"a:ck:data"}))
		must(t, exec.Command("sh", "-ec", c.command).Run())
		var log strings.Builder
		r := flows(t, home, c.file, []string{c.flow})
		r.Log = slog.New(slog.NewTextHandler(&log, nil))
		if run(t, r); !strings.Contains(log.String(), c.want) {
			t.Errorf("after %s, the log lacks %q:\n%s", c.command, c.want, &log)
		}
	}
}
