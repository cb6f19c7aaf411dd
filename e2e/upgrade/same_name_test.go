package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// channelSize also matches a channel that is no longer configured, but still holds events.
var channelSize = regexp.MustCompile(`sluice_channel_events\{[^}]*\} (\d+)\n`)

func eachChannelHolds(n *harness.Node, events int) bool {
	sizes := channelSize.FindAllStringSubmatch(n.Get("/metrics"), -1)
	return len(sizes) > 0 && !slices.ContainsFunc(sizes, func(size []string) bool { return size[1] != fmt.Sprint(events) })
}

// sameNameAgent is an a1 that reads one line, its job. Its sink fails until the directory JOB.out can be made.
type sameNameAgent struct{ job, source, channel string }

func (a sameNameAgent) prepare(t *testing.T, home string) {
	base := filepath.Join(home, a.job)
	properties := []string{"sources = r1", "channels = c1", "sinks = k1", "sources.r1.channels = c1", "sinks.k1.channel = c1",
		"sources.r1.type = " + a.source, "channels.c1.type = " + a.channel, "sinks.k1.type = file_roll", "sinks.k1.sink.directory = " + base + ".out/d"}
	switch a.source {
	case "spooldir":
		properties = append(properties, "sources.r1.spoolDir = "+base)
		harness.Must(t, os.Mkdir(base, 0o700))
		harness.Must(t, os.WriteFile(base+"/file", []byte(a.job+"\n"), 0o600))
	case "exec":
		properties = append(properties, "sources.r1.command = cat "+base+".log")
	default:
		properties = append(properties, "sources.r1.filegroups = f", "sources.r1.filegroups.f = "+base+".log", "sources.r1.positionFile = "+base+".json")
	}
	harness.Must(t, os.WriteFile(base+".conf", []byte("a1."+strings.Join(properties, "\na1.")), 0o600))
	harness.Must(t, os.WriteFile(base+".log", []byte(a.job+"\n"), 0o600))
	harness.Must(t, os.WriteFile(base+".out", nil, 0o600))
}

func (a sameNameAgent) start(t *testing.T, home string, wrap []string, flags ...string) *harness.Node {
	c := harness.Command(wrap, "agent", "-n", "a1", "-f", a.job+".conf", "--http", "127.0.0.1:0", "--ready-json", "--drain", "1s")
	c.Args = append(c.Args, flags...)
	c.Dir, c.Env = home, append(os.Environ(), "HOME="+home)
	return harness.Start(t, filepath.Join(home, a.job+".stderr"), c)
}

var storeChoice = regexp.MustCompile(`(?m)^ +--data (\S+)$`)

// mustAsk expects a refusal that names the backlog, and starts once with the empty store that it offers.
func (a sameNameAgent) mustAsk(t *testing.T, home string) {
	refused := a.start(t, home, nil, "--dryrun")
	code := refused.ExitCode()
	choices := storeChoice.FindAllStringSubmatch(refused.Messages(), -1)
	if code != 78 || len(choices) != 2 || refused.Said("1 undelivered event") != 1 {
		t.Fatalf("exit code %d, want 78 with the backlog and two choices:\n%s", code, refused.Messages())
	}
	n := a.start(t, home, nil, "--data", strings.Trim(choices[1][1], "'"))
	n.MustBeReady()
	harness.Until(t, "one line is in the channel", func() bool { return eachChannelHolds(n, 1) })
	n.Kill()
	if a.source == "exec" && a.channel == "file" { // its next start would read the line again
		harness.Must(t, os.Remove(filepath.Join(home, a.job+".log")))
	}
}

func (a sameNameAgent) mustDeliverOnlyItsLine(t *testing.T, home string, times int) {
	out := filepath.Join(home, a.job+".out")
	harness.Must(t, os.Remove(out))
	harness.Must(t, os.MkdirAll(out+"/d", 0o700))
	n := a.start(t, home, nil)
	n.MustBeReady()
	harness.Describes.Store(t.Name(), func() { t.Log(n.Messages()) })
	var got string
	harness.Until(t, a.job+" delivers", func() bool {
		got = ""
		files, _ := filepath.Glob(out + "/d/*")
		for _, file := range files {
			text, _ := os.ReadFile(file)
			got += string(text)
		}
		return strings.Count(got, "\n") >= times
	})
	if got != strings.Repeat(a.job+"\n", times) {
		t.Errorf("%s delivered %q", a.job, got)
	}
}

func TestAStoreOfTheReleaseStaysWithItsAgentThoughAnotherOfItsNameStartsFirst(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	harness.ForEachRelease(t, func(t *testing.T, from harness.Release) {
		for _, c := range []struct {
			source, otherSource, otherChannel string
			running                           bool
		}{
			{"TAILDIR", "TAILDIR", "file", false},
			{"TAILDIR", "exec", "file", false},
			{"exec", "TAILDIR", "file", false},
			{"spooldir", "spooldir", "file", false},
			{"exec", "exec", "memory", false},
			{"exec", "TAILDIR", "file", true},
			{"exec", "exec", "file", true},
		} {
			if c.running && !from.Live {
				continue
			}
			t.Run(fmt.Sprint(c), func(t *testing.T) {
				d := from.Data(t, "agent-"+strings.ToLower(c.source))
				home := d.Dir
				web, other := sameNameAgent{"web", c.source, "file"}, sameNameAgent{"other", c.otherSource, c.otherChannel}
				stopRelease := func() {}
				d.Written(nil, func(released []string) {
					web.prepare(t, home)
					old := web.start(t, home, released)
					old.MustBeReady()
					harness.Until(t, "the line is in the channel", func() bool { return eachChannelHolds(old, 1) })
					harness.Must(t, os.Remove(filepath.Join(home, "web.log")))
					if c.running {
						stopRelease = old.Kill
					} else {
						old.Kill()
					}
				})
				other.prepare(t, home)
				if c.running {
					if twice := web.start(t, home, nil); twice.ExitCode() != 1 || twice.Said("seems to run already") != 1 {
						t.Errorf("the same agent is not refused:\n%s", twice.Messages())
					}
				}
				if from.Number < harness.FifthRelease { // its store has no owner
					other.mustAsk(t, home)
				}
				other.mustDeliverOnlyItsLine(t, home, 1)
				if said := harness.LastLines(filepath.Join(home, "other.stderr"), 50); strings.Contains(said, "1 undelivered event") == c.running {
					t.Errorf("want a warning of the backlog only if its agent is stopped:\n%s", said)
				}
				stopRelease()
				web.mustDeliverOnlyItsLine(t, home, 1)
			})
		}
	})
}

// edit replaces text in the agent's configuration.
func (a sameNameAgent) edit(t *testing.T, home, from, to string) {
	path := filepath.Join(home, a.job+".conf")
	text, err := os.ReadFile(path)
	harness.Must(t, err)
	harness.Must(t, os.WriteFile(path, []byte(strings.ReplaceAll(string(text), from, to)), 0o600))
}

func TestAStoreOfTheReleaseIsRecognizedByItsPositionFile(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	harness.ForEachRelease(t, func(t *testing.T, from harness.Release) {
		web := sameNameAgent{"web", "TAILDIR", "file"}
		runUntilBacklog := func(t *testing.T, a sameNameAgent, home string, wrap []string, backlog int) {
			n := a.start(t, home, wrap)
			n.MustBeReady()
			harness.Until(t, "the line is in the channel and the position file", func() bool {
				positions, _ := os.ReadFile(filepath.Join(home, a.job+".json"))
				return eachChannelHolds(n, backlog) && strings.Contains(string(positions), "web.log")
			})
			n.Kill()
		}
		for name, between := range map[string]func(t *testing.T, home string){
			"another agent tails the file": func(t *testing.T, home string) {
				other := sameNameAgent{"other", "TAILDIR", "file"}
				other.prepare(t, home)
				other.edit(t, home, "other.log", "web.log")
				if from.Number < harness.FifthRelease {
					other.mustAsk(t, home)
				}
				runUntilBacklog(t, other, home, nil, 1)
			},
			"it was killed while it wrote that file": func(t *testing.T, home string) {
				harness.Must(t, os.Rename(filepath.Join(home, "web.json"), filepath.Join(home, ".sluice-1.tmp")))
			},
			"it was killed before it wrote that file": func(t *testing.T, home string) {
				harness.Must(t, os.Remove(filepath.Join(home, "web.json")))
				harness.Must(t, os.Remove(filepath.Join(home, "sluice-a1/agents/a1/r1/taildir-position.sha256")))
				if from.First { // its pointer leads any agent of the name to the store
					other := sameNameAgent{"other", "exec", "file"}
					other.prepare(t, home)
					other.mustAsk(t, home)
				}
			},
			"it tails another file now": func(t *testing.T, home string) { web.edit(t, home, "web.log", "next.log") },
		} {
			t.Run(name, func(t *testing.T) {
				d := from.Data(t, "agent-position-file")
				d.Written(nil, func(released []string) {
					web.prepare(t, d.Dir)
					runUntilBacklog(t, web, d.Dir, released, 1)
				})
				between(t, d.Dir)
				harness.Must(t, os.Remove(d.Path("web.log")))
				web.mustDeliverOnlyItsLine(t, d.Dir, 1)
			})
		}
		t.Run("its source has changed its kind", func(t *testing.T) {
			backlog := 1
			if from.Number >= harness.FifthRelease { // it takes that for a rename, and the old line comes along
				backlog = 2
			}
			d := from.Data(t, "agent-changed-source")
			d.Written(nil, func(released []string) {
				web.prepare(t, d.Dir)
				runUntilBacklog(t, web, d.Dir, released, 1)
				sameNameAgent{"web", "exec", "file"}.prepare(t, d.Dir)
				web.edit(t, d.Dir, "= c1", "= c2") // so that only the new line is delivered
				web.edit(t, d.Dir, ".c1.", ".c2.")
				runUntilBacklog(t, web, d.Dir, released, backlog)
			})
			harness.Must(t, os.Remove(d.Path("web.log")))
			web.mustDeliverOnlyItsLine(t, d.Dir, backlog)
		})
	})
}
