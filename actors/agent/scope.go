package agent

import (
	"os"
	"path/filepath"

	"github.com/sluicehq/sluice/actors/agent/internal/rename"
	"github.com/sluicehq/sluice/actors/channel"
	deadletterfile "github.com/sluicehq/sluice/actors/internal/deadletter"
	"github.com/sluicehq/sluice/actors/tap"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// scope is an agent's Env with its names, and knows where the agent's state is. It never changes.
// A command that only reads or fills an agent's state has a scope with just Log and Store.
type scope struct {
	Env
	name     string
	identity topologies.Identity
}

func (sc *scope) stateName() string { return sc.identity.StateOr(sc.name) }

// nameOf returns the last name of the component with this state name.
func (sc *scope) nameOf(category kinds.Category, state string) string {
	_, name := sc.Identities.NameOf(sc.stateName(), category, state)
	return name
}

// logName is the name of the log of the durable channel with this state name.
func (sc *scope) logName(channel string) string { return "channel/" + sc.stateName() + "/" + channel }

// stagingDir has a directory for each sink with the files that it has committed but not
// yet uploaded to S3. Their events are in no channel any more.
func (sc *scope) stagingDir() string { return filepath.Join(sc.Dir, "staging", sc.stateName()) }

// scratchRoot, in the data directory, holds what sinks need only while they run.
const scratchRoot = "sink-scratch"

func (sc *scope) scratchDir() string { return filepath.Join(sc.Dir, scratchRoot, sc.stateName()) }

// RemoveScratch frees what the sinks of a killed process have left in a data directory. No agent may be running there.
func RemoveScratch(dir string) error { return os.RemoveAll(filepath.Join(dir, scratchRoot)) }

func (sc *scope) newChannelSpec(name string, identity topologies.Identity) *channel.Spec {
	return &channel.Spec{Agent: sc.name, Name: name, AgentIdentity: sc.identity, Identity: identity, Store: sc.Store}
}

func (sc *scope) openLog(spec *channel.Spec, flush persistence.Policy) error {
	if sc.Store == nil {
		return nil // only the settings are checked
	}
	state := spec.Identity.StateOr(spec.Name)
	log, err := sc.Store.OpenLog(sc.logName(state), persistence.LogOptions{
		Flush: flush, State: channel.StateKeys(sc.stateName(), state),
	})
	spec.Log = log
	return err
}

// eventsInLog is how many events lie on disk for a channel that does not run.
func (sc *scope) eventsInLog(name, state string) (int64, error) {
	spec := sc.newChannelSpec(name, topologies.Identity{State: state})
	if err := sc.openLog(spec, persistence.Always); err != nil {
		return 0, err
	}
	return spec.Left()
}

// deadLetterQueue returns the queue of a component that is starting, with its configured bound.
func (sc *scope) deadLetterQueue(c *topologies.Component, isSource bool) *deadletter.Queue {
	q := sc.DeadLetters.InFile(deadletter.Name{Agent: sc.stateName(), Component: c.StateName(), Source: isSource})
	q.SetLimit(deadletterfile.Limit(c.Settings))
	return q
}

func (sc *scope) tapPoint(category kinds.Category, c *topologies.Component, side tap.Side) *tap.Point {
	return sc.Taps.Point(sc.name, category, c.Name, side)
}

// sourceSettings adds a source's own group, and keeps the files that an edge host has placed for it
// where they were before a rename.
func (sc *scope) sourceSettings(c *topologies.Component) topologies.Settings {
	s := c.SettingsWithGroup()
	for property, v := range s.Values() {
		if dir, name := filepath.Split(v.Text); rename.PlacedByHost(property, v) && name == sc.name+"."+c.Name {
			s = s.With(property, topologies.Value{Text: dir + sc.stateName() + "." + c.StateName()})
		}
	}
	return s
}

// insideFor is Env.Inside for one source or channel. Its connections carry its
// path, which the actor tree shows as the peer of their producers and consumers, and
// the agent's name for ACLs.
func (sc *scope) insideFor(kind, name string) clientprops.Inside {
	return sc.Inside.WithLabel(func(l clientprops.Label) {
		l.SetOwner("agent/" + sc.name + "/" + kind + "/" + name)
		l.SetAgent(sc.name)
	})
}

// insideOf is insideFor with the component's own consumer group, for which it needs no ACL.
func (sc *scope) insideOf(c *topologies.Component) clientprops.Inside {
	return channel.WithPrivate(sc.insideFor(string(c.Kind.Category), c.Name), "", c.OwnGroup())
}

func (sc *scope) reportLoss(loss error) {
	if loss != nil && sc.Lost != nil {
		sc.Lost(loss)
	}
}
